"""Resolves the names in /etc/hosts. For one without an IPv6 address there, gRPC would wait for the DNS server."""

import contextlib
import ipaddress


def static_target(endpoint: str, hosts_file: str = "/etc/hosts") -> str | None:
    """A gRPC target with the addresses that the file has for HOST:PORT, or None if it has none."""
    host, _, port = endpoint.lower().rpartition(":")
    addresses = []
    with contextlib.suppress(OSError), open(hosts_file, errors="replace") as lines:
        for line in lines:
            fields = line.partition("#")[0].lower().split()
            if host in fields[1:]:
                with contextlib.suppress(ValueError):
                    addresses.append(ipaddress.ip_address(fields[0]))
    if not addresses or not port.isdecimal():
        return None
    if all(each.version == 4 for each in addresses):
        return "ipv4:" + ",".join(f"{each}:{port}" for each in addresses)
    # A target has one address family. gRPC reaches a mapped address without IPv6 too.
    return "ipv6:" + ",".join(f"[{'::ffff:' if each.version == 4 else ''}{each}]:{port}" for each in addresses)
