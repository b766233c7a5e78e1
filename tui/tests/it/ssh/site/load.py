"""Keeps requesting https://shop.test/ at each address, on kept-alive and on new connections.

It runs until its input ends, and then prints the number of answers and every error. A line
`-ADDRESS` pauses the requests to one address, `+ADDRESS` resumes them, and each is confirmed.
"""
import http.client
import select
import socket
import ssl
import sys

context = ssl.create_default_context(cafile=sys.argv[1])
# Certificates of the tests last seconds, and a slow machine may be late to renew one.
NO_CHECK_TIME = 0x200000
context.verify_flags |= NO_CHECK_TIME
kept = dict.fromkeys(sys.argv[2:])
answers, errors = 0, []


def connect(address):
    connection = http.client.HTTPConnection("shop.test")
    plain = socket.create_connection((address, 443), timeout=30)
    connection.sock = context.wrap_socket(plain, server_hostname="shop.test")
    return connection


def ask(connection):
    connection.request("GET", "/")
    response = connection.getresponse()
    body = response.read()
    assert response.status == 200 and body.startswith(b"web-"), (response.status, body)
    return None if response.will_close else connection


def one_round():
    global answers
    for address in kept:
        try:
            kept[address] = ask(kept[address] or connect(address))
            ask(connect(address))
            answers += 2
        except Exception as error:
            kept[address] = None
            errors.append(f"{address}: {error!r}")


one_round()
print("begun", flush=True)
while True:
    one_round()
    if select.select([sys.stdin], [], [], 0.05)[0]:
        line = sys.stdin.readline().strip()
        if not line:
            break
        if line[0] == "-":
            del kept[line[1:]]
        else:
            kept[line[1:]] = None
        print("done", flush=True)
print(answers, *errors)
