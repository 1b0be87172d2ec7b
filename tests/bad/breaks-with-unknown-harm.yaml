version: 2
tasks:
- {name: init, init: {}}
- {name: misspelled, wait: {time: 1s}, breaks: {nodes: cp1, harm: [lost-write]}}
