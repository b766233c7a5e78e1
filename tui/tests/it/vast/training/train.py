"""Fits y = 3x + 1 on all ranks: torchrun train.py OUT GATE. It pauses halfway until GATE exists.

With only OUT, it checks the model that is there.
"""

import json
import os
import sys
import time

import torch
import torch.distributed as dist

out, model = sys.argv[1], torch.nn.Linear(1, 1)
if len(sys.argv) == 2:
    model.load_state_dict(torch.load(f"{out}/model.pt"))
    assert abs(model(torch.tensor([2.0])).item() - 7) < 0.05, model.state_dict()
    sys.exit()

dist.init_process_group("gloo")
is_first, start = dist.get_rank() == 0, [0]
if is_first and os.path.exists(f"{out}/checkpoint"):
    start[0], weights = torch.load(f"{out}/checkpoint")
    model.load_state_dict(weights)
dist.broadcast_object_list(start)
shared = torch.nn.parallel.DistributedDataParallel(model)
optimizer = torch.optim.SGD(shared.parameters(), lr=0.1)
for step in range(start[0], 40):
    while step == 20 and not os.path.exists(sys.argv[2]):
        time.sleep(0.1)
    x = torch.randn(64, 1)
    optimizer.zero_grad()
    torch.nn.functional.mse_loss(shared(x), 3 * x + 1).backward()
    optimizer.step()
    if is_first and (step + 1) % 20 == 0:
        torch.save((step + 1, model.state_dict()), f"{out}/checkpoint")
if is_first:
    torch.save(model.state_dict(), f"{out}/model.pt")
    with open(f"{out}/report.json", "w") as report:
        json.dump({"began": start[0], "steps": 40, "ranks": dist.get_world_size()}, report)
dist.destroy_process_group()
