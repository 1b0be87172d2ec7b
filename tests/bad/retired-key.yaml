version: 2
invariants: {off: [write-gap], aliveAtEnd: true}
tasks: [{name: init, init: {}}]
