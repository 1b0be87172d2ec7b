# yaml-language-server: $schema=../../schema/workflow.v2.json
# Advice on the next join is held against what then happens: where it says no, etcd itself refuses a member for the reason that was
# given, and a join has to wait until what was named is gone; where it says yes, the join passes.
version: 2
summary: Advice on the next join, and what happens when it is asked for
cluster:
  kubernetes: "{{ resolve `default` }}"
  controlPlanes: 3
tasks:
- name: init
  timeout: 5m
  init: {}
- name: may the first one join
  advise: {is: "yes"}
- name: join
  timeout: 5m
  join: {nodes: cp2}
  expect:
    joins: ok
- name: a learner that nobody will start
  exec:
    nodes: first
    script: |
      for try in 1 2 3 4 5 6 7 8 9 10 11 12; do
        etcdctl member add nobody --learner --peer-urls https://192.0.2.1:2380 && exit 0
        sleep 1 # the connection to the second voter must be 5 s old
      done
      exit 1
  breaks: {nodes: first, harm: [unstarted-learner]}
- name: the place is taken
  advise: {is: "no", because: of no node of this cluster}
- name: etcd refuses another
  exec:
    nodes: first
    script: |
      ! etcdctl member add other --learner --peer-urls https://192.0.2.2:2380
    output: {contains: [too many learner members]}
- name: the join waits until the place is free
  timeout: 5m
  group:
    tasks:
    - name: join the third
      join: {nodes: cp3}
      expect:
        joins: ok
        time: {span: {slot-wait: {min: 5s}}}
    - name: free the place
      exec:
        nodes: first
        script: |
          sleep 20
          etcdctl member remove "$(etcdctl member list | sed -n 's/,.*192\.0\.2\.1.*//p')"
  expect:
    members: {voters: 3, learners: 0, started: 3}
- name: a node dies
  fault: {id: down, do: {kill: {what: node, nodes: cp2}}}
- name: a voter is down
  advise: {is: "no", because: connected, within: 20s}
- name: etcd refuses while it is down
  exec:
    nodes: first
    script: |
      ! etcdctl member add other --learner --peer-urls https://192.0.2.2:2380
    output: {contains: [unhealthy cluster]}
- name: it comes back
  heal: down
- name: all vote
  timeout: 3m
  wait: {until: voter}
- name: the next one may join
  advise: {is: "yes", within: 30s}
- name: etcd takes one
  exec:
    nodes: first
    script: |
      etcdctl member add other --learner --peer-urls https://192.0.2.2:2380
  breaks: {nodes: first, harm: [unstarted-learner]}
- name: delete
  force: true
  delete: {}
