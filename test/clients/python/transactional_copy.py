"""transactional_copy.py FROM TO ID: consumes, transforms and produces in transactions of the id, until it is killed.

This is librdkafka's part of the suite exactly-once; goclients/exactly is franz-go's. BOOTSTRAP is a list of brokers.
"""
import os
import sys
import time

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, KafkaException, Producer, TopicPartition


class Copier:
    def __init__(self, source, target, name):
        # When all brokers are gone, librdkafka 2.16 forgets them and begins anew, but keeps the group's coordinator as it
        # was: the next send_offsets_to_transaction waits for a connection that nobody opens, and never returns.
        # And it is to be back before its session ends: the pauses between its attempts grow to 10 seconds.
        brokers = {
            "bootstrap.servers": os.environ["BOOTSTRAP"], "metadata.recovery.strategy": "none",
            "reconnect.backoff.max.ms": 200,
        }
        self.target = target
        self.batch = []
        self.producer = Producer(brokers | {"transactional.id": name, "transaction.timeout.ms": 20000, "linger.ms": 0})
        self.consumer = Consumer(brokers | {
            "group.id": source + "-copiers", "group.instance.id": name, "auto.offset.reset": "earliest",
            "enable.auto.commit": False, "isolation.level": "read_committed", "session.timeout.ms": 6000,
            "heartbeat.interval.ms": 1000,
        })
        self.consumer.subscribe([source], on_revoke=self.forget, on_lost=self.forget)

    def forget(self, *_):
        """What was read of partitions that are somebody else's now is theirs to copy."""
        self.batch = []

    def gather(self):
        self.batch = []
        end = time.monotonic() + 0.1
        while len(self.batch) < 100 and (left := end - time.monotonic()) > 0:
            message = self.consumer.poll(left)
            if message is None:
                continue
            if message.error():
                print("consumer:", message.error(), flush=True)
                if message.error().code() == KafkaError._FATAL:
                    os._exit(1)  # without a word to anybody, as when it is killed; whoever started it does so again
                continue
            self.batch.append(message)

    def copy(self):
        self.producer.begin_transaction()
        ends = {}
        for m in self.batch:
            value = f"{m.partition()}/{m.offset()} ".encode() + m.value()
            self.producer.produce(self.target, value)
            ends[m.topic(), m.partition()] = m.offset() + 1
        offsets = [TopicPartition(topic, partition, at) for (topic, partition), at in ends.items()]
        patient(self.producer.send_offsets_to_transaction, offsets, self.consumer.consumer_group_metadata())
        patient(self.producer.commit_transaction)

    def rewind(self):
        for p in patient(self.consumer.committed, self.consumer.assignment()):
            self.consumer.seek(TopicPartition(p.topic, p.partition, p.offset if p.offset >= 0 else OFFSET_BEGINNING))


def patient(call, *args):
    """Does again what the client says may be done again."""
    while True:
        try:
            return call(*args)
        except KafkaException as e:
            if not e.args[0].retriable():
                raise
            print("again:", e, flush=True)
            time.sleep(0.1)


def main():
    copier = Copier(*sys.argv[1:4])
    patient(copier.producer.init_transactions)
    while True:
        copier.gather()
        if not copier.batch:
            continue
        try:
            copier.copy()
        except KafkaException as e:
            print("transaction:", e, flush=True)
            if not e.args[0].txn_requires_abort():
                raise
            patient(copier.producer.abort_transaction)
            copier.rewind()


main()
