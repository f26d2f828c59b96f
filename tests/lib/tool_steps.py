"""The invocations of kafka-acls and kafka-configs that compare_security.py runs against both brokers."""

import re
import subprocess

import access
from kafka_tools import SCRIPT
from quota_steps import clear, settle

# Each row has the tool and its arguments. `DENIED` stands for the login of a user without ACLs.
INVOCATIONS = """
AclCommand --add --allow-principal User:tool --producer --idempotent --consumer --topic tool --group tool --transactional-id tool
AclCommand --add --deny-principal User:tool --deny-host 10.0.0.1 --operation Read --topic to --resource-pattern-type prefixed
AclCommand --add --deny-principal User:tool --deny-host 10.0.0.1 --operation Read --topic to --resource-pattern-type prefixed
AclCommand --list --principal User:tool
AclCommand --list --principal User:tool --topic tool --resource-pattern-type match
AclCommand --remove --force --allow-principal User:tool --operation Read --group tool
AclCommand --remove --force --topic to --resource-pattern-type prefixed
AclCommand --list --principal User:tool
AclCommand --list DENIED
ConfigCommand --alter --user tool --add-config SCRAM-SHA-256=[iterations=8192,password=secret],SCRAM-SHA-512=[password=secret]
ConfigCommand --alter --user tool --add-config SCRAM-SHA-256=[iterations=8192,password=secret]
ConfigCommand --alter --user tool --add-config SCRAM-SHA-512=[iterations=100,password=secret]
ConfigCommand --alter --user tool --add-config producer_byte_rate=1000,request_percentage=12.5
ConfigCommand --alter --user tool --client-defaults --add-config consumer_byte_rate=2000,controller_mutation_rate=3
ConfigCommand --alter --ip localhost --add-config connection_creation_rate=9999
ConfigCommand --describe --entity-type users
ConfigCommand --describe --user tool --client-defaults
ConfigCommand --describe --entity-type ips
ConfigCommand --alter --user tool --delete-config SCRAM-SHA-256
ConfigCommand --alter --user tool --delete-config SCRAM-SHA-256
ConfigCommand --alter --user tool --delete-config producer_byte_rate
ConfigCommand --describe --user tool
ConfigCommand --describe --user tool DENIED
"""


def tool_steps(broker, address):
    """Yields the exit code and the output of each invocation. Of a failure's stack trace, only the types of the exceptions count."""
    settings = broker.dir / "denied.properties"
    settings.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule "
                        f'required username="user0" password="{access.PASSWORD}";\n')
    clear(broker.bootstrap)
    for number, line in enumerate(INVOCATIONS.strip().splitlines()):
        server = [address, "--command-config", settings] if line.endswith("DENIED") else [broker.bootstrap]
        done = subprocess.run([SCRIPT, *line.removesuffix("DENIED").split(), "--bootstrap-server", *server], capture_output=True, text=True, timeout=90)
        settle(broker.bootstrap)
        output = done.stdout + done.stderr
        exceptions = sorted(set(re.findall(r"\w+Exception\b", output)))
        printed = {"Exceptions": exceptions} if exceptions else {"Lines": [sorted_keys(each) for each in output.splitlines()]}
        yield f"tool {number}, {line}", {"ExitCode": done.returncode, **printed}


def sorted_keys(line):
    """Kafka returns the quotas of an entity in the order of a hash table."""
    entity, are, quotas = line.partition(" are ")
    return entity + are + ", ".join(sorted(quotas.split(", ")))
