"""A workflow that the tests of the CLI and the console can stop at each kind of wait. python_worker.start runs it."""

# The step `charge` fails, and is retried, for as long as the order has an "outage", which is the error's message.
SOURCE = """
shop = worker.steps("shop", retry=troupe.RetryPolicy(max_duration=3600))

@shop
def charge(ctx, order):
    if "outage" in order:
        raise troupe.UnavailableError(order["outage"])
    return order

@worker.workflow("order")
async def place(flow, order):
    payment = await flow.call(charge, order)
    answer = await flow.signal("approve", timeout=3600)
    if answer == "later":
        await flow.sleep(7200)
    if answer == "no":
        raise troupe.FailedPreconditionError("not approved")
    return [payment, answer]
"""
