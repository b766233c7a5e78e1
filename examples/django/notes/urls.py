from django.http import HttpRequest, HttpResponse
from django.urls import path

from notes.models import Note


def index(request: HttpRequest) -> HttpResponse:
    if request.method == "POST":
        Note.objects.create(text=request.body.decode())
    return HttpResponse(f"Notes: {Note.objects.count()}\n")


def health(request: HttpRequest) -> HttpResponse:
    return HttpResponse("ok\n")


urlpatterns = [path("", index), path("healthz", health)]
