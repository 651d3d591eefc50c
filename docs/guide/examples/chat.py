"""A chat room: publishes each line of standard input, and prints what anybody publishes.

    chat.py ENDPOINTS ROOM NAME

All participants see the same lines in the same order. A late one sees the last ten lines first.
"""

import sys
import threading

import kvd


def listen(messages: kvd.Stream[kvd.Message]) -> None:
    while True:
        try:
            for message in messages:
                print(message.payload.decode(errors="replace"), flush=True)
            return
        except kvd.MessagesLost as gap:
            print("--", gap.message, flush=True)


endpoints, room, name = sys.argv[1:]
with kvd.Client(endpoints, timeout=60) as client:
    with client.subscribe(f"chat/{room}", last=10) as messages:
        listener = threading.Thread(target=listen, args=(messages,))
        listener.start()
        for line in sys.stdin:
            # A line is published once, however often the client has to send it.
            client.publish(f"chat/{room}", f"{name}: {line.rstrip()}")
    listener.join()
