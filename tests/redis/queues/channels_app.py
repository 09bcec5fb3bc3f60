"""channels_app: the channel layer of Django Channels. Each layer object stands for one server process.

SPDX-License-Identifier: MPL-2.0
"""
import asyncio

from channels.exceptions import ChannelFull
from channels_redis.core import RedisChannelLayer

from common import URL, expect, main


async def features():
    sender, *receivers = (RedisChannelLayer(hosts=[URL]) for _ in range(3))
    channels = [await layer.new_channel() for layer in receivers]

    waiting = asyncio.create_task(receivers[0].receive(channels[0]))
    for number in range(10):
        await sender.send(channels[0], {"type": "count", "number": number})
    messages = [await waiting] + [await receivers[0].receive(channels[0]) for _ in range(9)]
    expect([message["number"] for message in messages], list(range(10)))

    for layer, channel in zip(receivers, channels):
        await layer.group_add("room", channel)
    await sender.group_send("room", {"type": "all"})
    for layer, channel in zip(receivers, channels):
        expect(await layer.receive(channel), {"type": "all"})
    await receivers[0].group_discard("room", channels[0])
    await sender.group_send("room", {"type": "rest"})
    await sender.send(channels[0], {"type": "direct"})
    expect([(await layer.receive(channel))["type"] for layer, channel in zip(receivers, channels)], ["direct", "rest"])

    for _ in range(sender.capacity):
        await sender.send("unread", {"type": "filler"})
    try:
        await sender.send("unread", {"type": "filler"})
        raise AssertionError("a full channel accepted a message")
    except ChannelFull:
        pass
    await sender.flush()
    await sender.send("unread", {"type": "after the flush"})
    expect(await receivers[0].receive("unread"), {"type": "after the flush"})


main(features=lambda: asyncio.run(features()))
