"""librdkafka's consumer for test/mirror, whose package comment describes the arguments and the output."""

import contextlib
import os
import sys

import confluent_kafka


def consume(topics: list[str], settings: dict[str, str]) -> None:
    """Print records until told to stop. Closing the consumer commits its positions."""
    with contextlib.closing(confluent_kafka.Consumer(settings)) as consumer:
        consumer.subscribe(topics)
        while not os.path.exists("stop"):
            for r in consumer.consume(500, 0.5):
                if r.error():
                    print("error", r.error(), flush=True)
                else:
                    print(f"record {r.topic()}-{r.partition()} {r.offset()} {r.value().decode()}", flush=True)


if __name__ == "__main__":
    consume(sys.argv[1].split(","), dict(setting.split("=", 1) for setting in sys.argv[2:]))
