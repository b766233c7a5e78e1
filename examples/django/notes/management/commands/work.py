import signal
import threading

from django.core.management.base import BaseCommand
from django.db import transaction

from notes.models import Note


class Command(BaseCommand):
    help = "Works through the queue. At SIGTERM it finishes the note that it has."

    def handle(self, **options: object) -> None:
        stop = threading.Event()
        signal.signal(signal.SIGTERM, lambda *_: stop.set())
        while not stop.is_set():
            if not count_next():
                stop.wait(0.5)


@transaction.atomic
def count_next() -> bool:
    """A note whose worker dies is unlocked, and goes to the next one."""
    note = Note.objects.select_for_update(skip_locked=True).filter(words=None).first()
    if note is None:
        return False
    note.words = len(note.text.split())
    note.save(update_fields=["words"])
    return True
