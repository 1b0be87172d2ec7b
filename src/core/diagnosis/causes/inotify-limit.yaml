title: The kubelet exits because the machine has no inotify instances left
about: Typical of several nodes in containers on one machine.
frequency: rare
endsIn: [kubelet-down, member-not-started, api-server-not-ready]
stops: kubelet
signs:
- kubelet: ["inotify_init: too many open files", "inotify_add_watch … no space left on device"]
repair:
- |
  raise the limits of the machine:
  sysctl fs.inotify.max_user_instances=8192 fs.inotify.max_user_watches=524288
then: clean-up
# No workflow reproduces it: the limit is the whole machine's.
