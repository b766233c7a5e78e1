from django.db import models


class Note(models.Model):
    """A note is in the queue until the worker has counted its words."""

    text = models.TextField()
    words = models.IntegerField(null=True)
