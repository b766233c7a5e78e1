# shellcheck shell=bash
# The offers of the mock of Vast.ai, and the price of a plan that rents one.
coproc mock { python3 /mnt/tests/vast/mock.py /mnt/tmp; }
read -r url <&"${mock[0]}"
export VAST_API_KEY=mock-key-1234
cat >cluster.toml <<TOML
run = "released"
uuid = "5e0c7a52-91d3-4b68-8f27-3c1a6d9e4b70"
provider.vast = { kind = "vast", api_key = "env:VAST_API_KEY", url = "$url", lock_images = false }
[group.train]
provider = "vast"
shape.image = "cuda:12"
vast.max_price = 5.00
boot.command = "train"
TOML
pin offers train
pin plan
VAST_API_KEY=wrong-key-1234 pin offers train
