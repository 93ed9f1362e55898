"""The consumers of aiokafka or librdkafka, as the argument says, for test/failover.

That package's comment describes the input and the output.
"""

import asyncio
import contextlib
import os
import sys
import threading

import aiokafka
import confluent_kafka

BOOTSTRAP = os.environ["BOOTSTRAP"]
TOPIC = os.environ["TOPIC"]
PARTITIONS = range(int(os.environ["PARTITIONS"]))


def report(line: str) -> None:
    """Print a line in one write, and apart from any traceback that another thread has half written."""
    os.write(sys.stdout.fileno(), f"\n{line}\n".encode())


async def consume_aiokafka(mode: str, group: str) -> None:
    consumer = aiokafka.AIOKafkaConsumer(bootstrap_servers=BOOTSTRAP, group_id=group)
    if mode == "assign":
        consumer.assign([aiokafka.TopicPartition(TOPIC, p) for p in PARTITIONS])
    else:
        consumer.subscribe([TOPIC])
    async with consumer:
        async for record in consumer:
            report(f"record {group} {record.partition} {record.value.decode()}")


def consume_librdkafka(mode: str, group: str) -> None:
    consumer = confluent_kafka.Consumer({"bootstrap.servers": BOOTSTRAP, "group.id": group})
    if mode == "assign":
        consumer.assign([confluent_kafka.TopicPartition(TOPIC, p) for p in PARTITIONS])
    else:
        consumer.subscribe([TOPIC])
    with contextlib.closing(consumer):
        while True:
            record = consumer.poll(1)
            if record is None:
                continue
            if record.error():
                raise confluent_kafka.KafkaException(record.error())
            report(f"record {group} {record.partition()} {record.value().decode()}")


def consume(mode: str, group: str) -> None:
    try:
        if sys.argv[1] == "aiokafka":
            asyncio.run(consume_aiokafka(mode, group))
        else:
            consume_librdkafka(mode, group)
    except BaseException as error:
        report(f"died {group} {error!r}")
        raise


if __name__ == "__main__":
    for command in sys.stdin:
        threading.Thread(target=consume, args=command.split(), daemon=True).start()
