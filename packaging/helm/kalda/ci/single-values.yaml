replicas: 1
controllers: {count: 1}
pod: {onePerMachine: false}
scaleGuard: false
networkPolicy: false
console: {showContents: true}
