"""Starts the image of the first argument with Testcontainers, in ZooKeeper mode and in KRaft mode."""

import sys

from kafka import KafkaConsumer, KafkaProducer
from testcontainers.community.kafka import KafkaContainer

LIMIT_SECONDS = 180


def write_and_read(name: str, container: KafkaContainer) -> None:
    try:
        container.start(timeout=LIMIT_SECONDS)
        bootstrap = container.get_bootstrap_server()
        producer = KafkaProducer(bootstrap_servers=bootstrap)
        producer.send("t", b"hello").get(LIMIT_SECONDS)
        producer.close()
        consumer = KafkaConsumer(
            "t",
            bootstrap_servers=bootstrap,
            auto_offset_reset="earliest",
            consumer_timeout_ms=LIMIT_SECONDS * 1000,
        )
        assert next(consumer).value == b"hello"
        consumer.close()
    finally:
        container.stop()
    print("ok", name)


write_and_read("ZooKeeper mode", KafkaContainer(sys.argv[1]))
write_and_read("KRaft mode", KafkaContainer(sys.argv[1]).with_kraft())
