"""Trains with Lightning, and resumes from its last checkpoint.

Lightning restores neither the random state nor the place in an epoch. So this has no dropout and no
shuffling, and saves at the end of each epoch.
"""

import os

import lightning
import torch
from lightning.pytorch.callbacks import ModelCheckpoint

import observed


class Regression(lightning.LightningModule):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(8, 32), torch.nn.Tanh(), torch.nn.Linear(32, 1))

    def training_step(self, batch, _index):
        return torch.nn.functional.mse_loss(self.layers(batch[0]), batch[1])

    def configure_optimizers(self):
        return torch.optim.Adam(self.parameters(), lr=1e-2)

    def on_train_start(self):
        observed.report("starts", self.global_step)

    def on_train_batch_end(self, *_):
        observed.end_step(self.global_step)


lightning.seed_everything(1)
machines = int(os.environ.get("LEVELHEAD_SIZE", "1"))
inputs = torch.randn(4 * observed.STEPS_PER_SAVE * machines, 8)
data = torch.utils.data.TensorDataset(inputs, inputs.sum(1, keepdim=True).sin())
model = Regression()
checkpoints = ModelCheckpoint(
    observed.OUT, filename="checkpoint-{step}", monitor="step", mode="max", save_top_k=2, save_last=True)
trainer = lightning.Trainer(
    accelerator="cpu", devices=1, num_nodes=machines, strategy="ddp" if machines > 1 else "auto",
    max_epochs=observed.SAVES, callbacks=[checkpoints], default_root_dir=observed.OUT)
trainer.fit(model, torch.utils.data.DataLoader(data, batch_size=4), ckpt_path="last")
observed.write_weights(model)
