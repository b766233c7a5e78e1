"""An exec provider that rents on-demand EC2 instances. See docs/reference/providers/exec.md."""

from __future__ import annotations

import json
import time
from argparse import ArgumentParser, Namespace
from typing import TYPE_CHECKING

import boto3
from botocore import exceptions
from botocore.config import Config

from rental import PREFIX, Failure, Json, Machine, Offer, Tags, serve

if TYPE_CHECKING:
    from types_boto3_ec2 import EC2Client
    from types_boto3_ec2.type_defs import BlockDeviceMappingTypeDef, InstanceTypeDef

# Levelhead retries. A retry in the client could hide a successful launch behind a later refusal.
CONFIG = Config(retries={"total_max_attempts": 1}, connect_timeout=5, read_timeout=20)
# EC2 is eventually consistent. An id that is unknown this soon after its launch may still appear.
VISIBILITY_SECONDS = 300
GONE = ("shutting-down", "terminated")
STOPPED = ("stopping", "stopped")
UNKNOWN_ID = ("InvalidInstanceID.NotFound", "InvalidInstanceID.Malformed")
# Prefixes of the error codes that mean that nothing happened. The first match counts.
REFUSALS = {
    "auth": ("AuthFailure", "UnauthorizedOperation", "AccessDenied", "InvalidClientTokenId",
             "SignatureDoesNotMatch", "ExpiredToken", "OptInRequired", "Blocked"),
    "rate-limited": ("RequestLimitExceeded", "Throttling"),
    "quota": ("InstanceLimitExceeded", "VcpuLimitExceeded", "VolumeLimitExceeded"),
    "capacity": ("Insufficient",),
    "invalid": ("Invalid", "Missing", "Unsupported", "OperationNotPermitted"),
}


def code_of(error: exceptions.ClientError) -> str:
    return error.response.get("Error", {}).get("Code", "")


def classify(error: Exception) -> Failure:
    if isinstance(error, exceptions.ClientError):
        for error_class, prefixes in REFUSALS.items():
            if code_of(error).startswith(prefixes):
                return Failure(error_class, str(error))
    if isinstance(error, (exceptions.NoCredentialsError, exceptions.ProfileNotFound)):
        return Failure("auth", f"{error}; configure them, and list their variables in `env`")
    if isinstance(error, (exceptions.ConnectTimeoutError, exceptions.ReadTimeoutError)):
        return Failure("timed-out", str(error), definite=False)
    if isinstance(error, (exceptions.ClientError, exceptions.BotoCoreError)):
        # This includes IdempotentParameterMismatch: an earlier driver launched the instance.
        return Failure("unavailable", str(error), definite=False)
    raise error


class Ec2:
    def __init__(self, options: Namespace) -> None:
        self.options = options
        self.ec2: EC2Client = boto3.client("ec2", options.region, config=CONFIG)

    def backend_id(self) -> str:
        identity = boto3.client("sts", self.options.region, config=CONFIG).get_caller_identity()
        return f"aws/{identity['Account']}/{self.options.region}"

    def offer(self, machine_type: str) -> Offer:
        query: Json = {"InstanceTypes": [machine_type]}
        info = self.ec2.describe_instance_types(**query)["InstanceTypes"][0]
        return Offer(self.price(machine_type), {
            "cpu_millis": info["VCpuInfo"]["DefaultVCpus"] * 1000,
            "memory_mib": info["MemoryInfo"]["SizeInMiB"],
            "gpus": sum(gpu["Count"] for gpu in info.get("GpuInfo", {}).get("Gpus", [])),
        })

    def price(self, machine_type: str) -> float:
        wanted = {
            "instanceType": machine_type,
            "regionCode": self.options.region,
            "operatingSystem": "Linux",
            "preInstalledSw": "NA",
            "tenancy": "Shared",
            "capacitystatus": "Used",
            "marketoption": "OnDemand",
        }
        # Few regions serve the price list, and each has the prices of the others.
        pricing = boto3.client("pricing", "us-east-1", config=CONFIG)
        pages = pricing.get_paginator("get_products").paginate(
            ServiceCode="AmazonEC2",
            Filters=[{"Type": "TERM_MATCH", "Field": key, "Value": wanted[key]} for key in wanted],
        )
        prices = [
            float(dimension["pricePerUnit"]["USD"])
            for product in pages.search("PriceList")
            for term in json.loads(product)["terms"].get("OnDemand", {}).values()
            for dimension in term["priceDimensions"].values()
        ]
        if not prices:
            raise Failure("invalid", f"{machine_type} has no on-demand price; use another type")
        return max(prices)

    def machine(self, instance: InstanceTypeDef) -> Machine:
        public, private = instance.get("PublicIpAddress"), instance.get("PrivateIpAddress")
        tags = {tag["Key"]: tag["Value"] for tag in instance.get("Tags", [])}
        handle = {"launched": str(int(instance["LaunchTime"].timestamp()))}
        handle |= {"peer_address": private} if private else {}
        address = private if self.options.private else public
        stopped = instance["State"]["Name"] in STOPPED
        return Machine(instance["InstanceId"], address, tags, handle, can_stop=True, stopped=stopped)

    def machines(self, query: Json) -> list[Machine]:
        pages = self.ec2.get_paginator("describe_instances").paginate(**query)
        return [
            self.machine(instance)
            for page in pages
            for reservation in page["Reservations"]
            for instance in reservation["Instances"]
            if instance["State"]["Name"] not in GONE
        ]

    def find(self, tags: Tags) -> list[Machine]:
        filters = [{"Name": f"tag:{key}", "Values": [value]} for key, value in tags.items()]
        return self.machines({"Filters": filters, "PaginationConfig": {"PageSize": 1000}})

    def get(self, machine_id: str) -> Machine | None:
        try:
            return next(iter(self.machines({"InstanceIds": [machine_id]})), None)
        except exceptions.ClientError as error:
            if code_of(error) not in UNKNOWN_ID:
                raise
            return None

    def root_disk(self, shape: Json) -> BlockDeviceMappingTypeDef:
        images = self.ec2.describe_images(ImageIds=[shape["image"]])["Images"]
        if not images:
            raise Failure("invalid", f"{shape['image']} is not available; change shape.image")
        root = images[0]["RootDeviceName"]
        disks = {disk["DeviceName"]: disk for disk in images[0]["BlockDeviceMappings"]}
        size = shape["disk_gib"] or disks[root]["Ebs"]["VolumeSize"]
        return {"DeviceName": root, "Ebs": {"VolumeSize": size, "DeleteOnTermination": True}}

    def create(self, attempt: str, machine_type: str, shape: Json, tags: Tags) -> Machine:
        tags = tags | {"Name": tags[PREFIX + "slot"]}
        reservation = self.ec2.run_instances(
            ClientToken=attempt,  # EC2 launches only one instance per token.
            MinCount=1,
            MaxCount=1,
            InstanceType=machine_type,  # type: ignore[arg-type]  # The stubs list each type.
            ImageId=shape["image"],
            KeyName=self.options.key,
            BlockDeviceMappings=[self.root_disk(shape)],
            # A shutdown from inside ends the hourly charge and keeps the disk.
            InstanceInitiatedShutdownBehavior="stop",
            NetworkInterfaces=[{
                "DeviceIndex": 0,
                "SubnetId": self.options.subnet,
                "Groups": [self.options.security_group],
                "AssociatePublicIpAddress": not self.options.private,
                "DeleteOnTermination": True,
            }],
            TagSpecifications=[{
                "ResourceType": "instance",
                "Tags": [{"Key": key, "Value": value} for key, value in tags.items()],
            }],
        )
        return self.machine(reservation["Instances"][0])

    def stop(self, machine_id: str) -> None:
        self.ec2.stop_instances(InstanceIds=[machine_id])

    def start(self, machine_id: str) -> None:
        self.ec2.start_instances(InstanceIds=[machine_id])

    def destroy(self, lease: Json) -> None:
        try:
            self.ec2.terminate_instances(InstanceIds=[lease["id"]])
        except exceptions.ClientError as error:
            if code_of(error) not in UNKNOWN_ID:
                raise
            launched = int(lease.get("handle", {}).get("launched", 0))
            if time.time() < launched + VISIBILITY_SECONDS:
                raise Failure("unavailable", f"EC2 does not show {lease['id']} yet") from error


if __name__ == "__main__":
    parser = ArgumentParser(description=__doc__)
    parser.add_argument("--region", required=True)
    parser.add_argument("--subnet", required=True, help="the id of a subnet")
    parser.add_argument("--security-group", required=True, help="the id of one that admits SSH")
    parser.add_argument("--private", action="store_true", help="use no public address")
    serve(parser, Ec2, classify)
