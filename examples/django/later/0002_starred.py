from django.db import migrations, models


class Migration(migrations.Migration):
    """The column may be null, so the previous release can still add notes."""

    dependencies = [("notes", "0001_initial")]
    operations = [migrations.AddField("note", "starred", models.BooleanField(null=True))]
