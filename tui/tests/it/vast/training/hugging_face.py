"""Trains a small GPT-2 with dropout and shuffling, and resumes as the Trainer's examples do."""

import torch
import transformers
from transformers.trainer_utils import get_last_checkpoint

import observed


class Observer(transformers.TrainerCallback):
    def on_train_begin(self, args, state, control, **_):
        observed.report("starts", state.global_step)

    def on_step_end(self, args, state, control, **_):
        observed.end_step(state.global_step)


transformers.set_seed(1)
model = transformers.GPT2LMHeadModel(
    transformers.GPT2Config(vocab_size=64, n_positions=16, n_embd=32, n_layer=1, n_head=2))
texts = [{"input_ids": ids, "labels": ids} for ids in torch.randint(64, (200, 16))]
arguments = transformers.TrainingArguments(
    output_dir=observed.OUT, use_cpu=True, per_device_train_batch_size=4, learning_rate=1e-2,
    max_steps=observed.STEPS_PER_SAVE * observed.SAVES, save_steps=observed.STEPS_PER_SAVE, save_total_limit=2)
trainer = transformers.Trainer(model=model, args=arguments, train_dataset=texts, callbacks=[Observer()])
trainer.train(resume_from_checkpoint=get_last_checkpoint(observed.OUT))
observed.write_weights(model)
