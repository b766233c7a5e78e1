from django.core.management.base import BaseCommand

from notes.models import Note


class Command(BaseCommand):
    help = "Reports the number of notes, and how many are still in the queue."

    def handle(self, **options: object) -> None:
        waiting = Note.objects.filter(words=None).count()
        self.stdout.write(f"{Note.objects.count()} notes, {waiting} waiting")
