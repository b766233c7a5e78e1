"""A proxy in front of moto that adds client tokens, late listings, short pages and prices."""

import json
import os
from urllib.parse import parse_qsl, urlencode
from xml.etree import ElementTree

from mock_cloud import MockCloud

REGION = "us-east-1"


class MockEc2(MockCloud):
    page_size = 2

    def __init__(self):
        super().__init__()
        self.env = {
            "AWS_ACCESS_KEY_ID": "testing",
            "AWS_SECRET_ACCESS_KEY": "testing",
            "AWS_DEFAULT_REGION": REGION,
            "AWS_EC2_METADATA_DISABLED": "true",
            "AWS_CONFIG_FILE": "/dev/null",
            "AWS_SHARED_CREDENTIALS_FILE": "/dev/null",
            "AWS_ENDPOINT_URL": self.url,
        }
        os.environ.update(self.env, MOTO_EC2_LOAD_DEFAULT_AMIS="false")
        # moto reads its settings when it is imported.
        import boto3
        from moto.server import create_backend_app

        self.moto = {name: create_backend_app(name).test_client() for name in ("ec2", "sts")}
        self.launches = {}
        self.client = ec2 = boto3.client("ec2")
        # Anywhere else, moto invents addresses that belong to real hosts.
        vpc = ec2.create_vpc(CidrBlock="127.9.0.0/16")["Vpc"]["VpcId"]
        subnet = ec2.create_subnet(VpcId=vpc, CidrBlock="127.9.1.0/24")["Subnet"]["SubnetId"]
        group = ec2.create_security_group(VpcId=vpc, GroupName="ssh", Description="ssh")["GroupId"]
        self.edits = {
            "subnet-REPLACE": subnet,
            "sg-REPLACE": group,
            "ami-REPLACE": ec2.register_image(Name="test", RootDeviceName="/dev/sda1")["ImageId"],
            "--user=ubuntu": "--private",
        }

    def machines(self, run):
        pages = self.client.get_paginator("describe_instances").paginate(
            Filters=[{"Name": "tag:levelhead-run", "Values": [run]}]
        )
        return list(pages.search("Reservations[].Instances[?State.Name!='terminated'][].InstanceId"))

    def operation(self, request):
        names = {"RunInstances": "create", "DescribeInstances": "read"}
        return names.get(dict(parse_qsl(request.body)).get("Action"))

    def error(self, status, code):
        error = f"<Error><Code>{code}</Code><Message>injected</Message></Error>"
        return status, f"<Response><Errors>{error}</Errors></Response>"

    def respond(self, request):
        if request.headers.get("X-Amz-Target", "").endswith(".GetProducts"):
            return 200, json.dumps(products(json.loads(request.body)))
        form = dict(parse_qsl(request.body))
        if form["Action"] == "RunInstances":
            return self.launch(request, form)
        if "InstanceId.1" in form:
            if self.late:
                return self.error(400, "InvalidInstanceID.NotFound")
        elif form["Action"] == "DescribeInstances":
            form["MaxResults"] = self.page_size
            if self.late:
                form["Filter.1.Value.1"] = "nothing"
        return self.forward(request, form)

    def launch(self, request, form):
        token = form["ClientToken"]
        if token not in self.launches:
            self.launches[token] = form, self.forward(request, form)
            self.created.append(form)
        first, response = self.launches[token]
        assert not ElementTree.fromstring(response[1]).findtext(".//{*}ipAddress"), response
        return response if form == first else self.error(400, "IdempotentParameterMismatch")

    def forward(self, request, form):
        moto = self.moto["sts" if form["Action"] == "GetCallerIdentity" else "ec2"]
        headers = {name: request.headers[name] for name in ("Authorization", "Content-Type")}
        response = moto.post("/", data=urlencode(form), headers=headers)
        # TerminateInstances is idempotent on EC2, but moto deletes the interface a second time.
        if form["Action"] == "TerminateInstances" and "InvalidNetworkInterfaceID" in response.text:
            return 200, "<TerminateInstancesResponse/>"
        return response.status_code, response.text


def products(query):
    if "NextToken" not in query:
        return {"PriceList": [], "NextToken": "more"}
    wanted = {match["Field"]: match["Value"] for match in query["Filters"]}
    prices = {(REGION, "t3.small"): "0.0240000000", (REGION, "g4dn.xlarge"): "0.5260000000"}
    price = prices[wanted["regionCode"], wanted["instanceType"]]
    term = {"priceDimensions": {"A.B.C": {"unit": "Hrs", "pricePerUnit": {"USD": price}}}}
    return {"PriceList": [json.dumps({"terms": {"OnDemand": {"A.B": term}}})]}
