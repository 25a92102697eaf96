"""Passwords of etcd's users, for the tests with other projects' programs."""

import etcd_api
import grpc

# For etcd_api.assert_error.
ANONYMOUS = ("INVALID_ARGUMENT", "user name is empty")
DENIED = ("PERMISSION_DENIED", "permission denied")
WRONG_PASSWORD = ("INVALID_ARGUMENT", "authentication failed, invalid user ID or password")


def log_in(client, name, password):
    """A client on the same connection that sends the user's token."""
    return etcd_api.Client(client.channel, [("token", client.Authenticate(name=name, password=password).token)])


def logs_in(client, name, password):
    """A condition to wait for, since a change takes up to 5 s to reach every node."""
    try:
        log_in(client, name, password)
    except grpc.RpcError:
        return False
    return True
