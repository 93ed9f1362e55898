"""Checks a file against the schema of CycloneDX 1.6, with that project's own library."""

import sys
from pathlib import Path

from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator


def main(path: Path) -> None:
    error = JsonStrictValidator(SchemaVersion.V1_6).validate_str(path.read_text())
    if error is not None:
        sys.exit(f"{path}: {error}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
