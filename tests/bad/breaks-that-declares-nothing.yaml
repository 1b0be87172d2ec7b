version: 2
tasks:
- {name: init, init: {}}
- {name: no harm, wait: {time: 1s}, breaks: {nodes: cp1, harm: []}}
- {name: no such node, wait: {time: 1s}, breaks: {nodes: cp4, harm: [crash]}}
