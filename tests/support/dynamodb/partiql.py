"""Statements of PartiQL for a Table of dynamo.py. In a statement, `@` stands for the table."""

from dynamo import VALIDATION, typed


def statement(table, text, *parameters, **members):
    """Returns the members of a request. parameters: Python's values."""
    given = {"Parameters": list(map(typed, parameters))} if parameters else {}
    return {"Statement": text.replace("@", f'"{table.name}"'), **given, **members}


def ask(table, *arguments, **members):
    return table.db.ask("ExecuteStatement", **statement(table, *arguments, **members))


def pages(table, *arguments, **members):
    request = statement(table, *arguments, **members)
    found = [table.db.call("ExecuteStatement", **request)]
    while token := found[-1].get("NextToken"):
        assert token != request.get("NextToken"), "the pages do not advance"
        request["NextToken"] = token
        found.append(table.db.call("ExecuteStatement", **request))
    return found


def run(table, *arguments, **members):
    """Returns the items of all pages."""
    return [one for page in pages(table, *arguments, **members) for one in page["Items"]]


def refuses(table, naming, *arguments, error=VALIDATION, **members):
    return table.db.refuses(error, "ExecuteStatement", naming,
                            **statement(table, *arguments, **members))


def statements(table, *texts):
    """texts: or results of statement()."""
    return [statement(table, text) if isinstance(text, str) else text for text in texts]


def batch(table, *texts):
    return table.db.call("BatchExecuteStatement", Statements=statements(table, *texts))["Responses"]


def codes(responses):
    return [one.get("Error", {}).get("Code") for one in responses]


def transact(table, *texts, **members):
    return table.db.ask("ExecuteTransaction", TransactStatements=statements(table, *texts),
                        **members)
