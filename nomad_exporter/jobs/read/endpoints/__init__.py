"""The endpoints from which jobs are read. Each module has the requests to one endpoint, and decodes their replies.

A decoder declares only the fields that it needs. All other fields of a response, such as a job's ``env``, are skipped
and never become Python objects.
"""
