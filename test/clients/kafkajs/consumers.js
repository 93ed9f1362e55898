// kafkajs's consumers for test/failover, whose package comment describes the input and the output.
// They can only subscribe.
const readline = require('node:readline')
const { Kafka } = require('kafkajs')

/** @param {string} group */
async function consume(group) {
  const consumer = new Kafka({ brokers: process.env.BOOTSTRAP.split(',') }).consumer({ groupId: group })
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (!payload.restart) console.log(`died ${group} ${payload.error}`)
  })
  await consumer.connect()
  await consumer.subscribe({ topics: [process.env.TOPIC] })
  await consumer.run({
    eachMessage: async ({ partition, message }) => console.log(`record ${group} ${partition} ${message.value}`),
  })
}

const input = readline.createInterface({ input: process.stdin })
input.on('close', () => process.exit())
input.on('line', (line) => {
  const [, group] = line.split(' ')
  consume(group).catch((error) => console.log(`died ${group} ${error}`))
})
