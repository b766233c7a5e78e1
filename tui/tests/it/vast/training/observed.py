"""Shows a test what a trainer does, and slows it down. The arguments are OUT and the test's folder."""

import hashlib
import os
import sys
import time

import torch

OUT, REPORTS = sys.argv[1:3]
STEPS_PER_SAVE, SAVES = 10, 12
IS_FIRST = os.environ.get("LEVELHEAD_RANK", "0") == "0"


def report(name, step):
    if IS_FIRST:
        with open(f"{REPORTS}/{name}", "a") as lines:
            print(step, file=lines)


def end_step(step):
    time.sleep(0.2)
    if step % STEPS_PER_SAVE == 0:
        report("saves", step)


def write_weights(model):
    if IS_FIRST:
        digest = hashlib.sha256()
        for tensor in model.state_dict().values():
            digest.update(tensor.numpy().tobytes())
        with open(f"{OUT}/weights", "w") as file:
            file.write(digest.hexdigest())


def slow_save(*arguments, save=torch.save, **options):
    """A real model takes long enough to be fetched or preempted between two of its files."""
    time.sleep(0.2)
    save(*arguments, **options)


torch.save = slow_save
