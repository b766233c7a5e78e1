"""Usage: check_files.py SCHEMA FILE... Prints a JSON array with each file's error, or null."""

import json
import sys
import tomllib
from pathlib import Path

from jsonschema.exceptions import best_match
from jsonschema.validators import validator_for

schema = json.loads(Path(sys.argv[1]).read_text())
Validator = validator_for(schema, default=None)
Validator.check_schema(schema)


def problem(path):
    error = best_match(Validator(schema).iter_errors(tomllib.loads(Path(path).read_text())))
    return error and f"{error.json_path}: {error.message}"


print(json.dumps([problem(path) for path in sys.argv[2:]]))
