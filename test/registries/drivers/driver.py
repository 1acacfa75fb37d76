"""Lets test/registries use the Python client of Nacos. driver_test.go describes the input and output."""

import asyncio
import logging
import os
import sys

from v2 import nacos


def report(topic, value):
    os.write(1, f"@{topic}\t{text_of(value)}\n".encode())


def text_of(value):
    return str(value).lower() if isinstance(value, bool) else str(value or "")


def parse(text):
    *fields, note = text.split(" ")
    names = "ip", "port", "weight", "cluster_name", "healthy", "enabled", "ephemeral"
    return dict(zip(names, fields), metadata=dict([note.split("=")]))


def format_one(i):
    fields = i.ip, i.port, f"{i.weight:.3f}", i.clusterName, i.healthy, i.enabled, i.ephemeral
    return " ".join([*map(text_of, fields), *map("=".join, i.metadata.items())])


def format_all(instances):
    return "\t".join(map(format_one, instances))


def keep_listening(proxy):
    """Works around a bug of the library. After a pause it reconnects several times, and each time closes the last
    channel. If a listen request is under way there, gRPC cancels the only task that sends such requests."""

    def restart(task):
        if task.cancelled():
            print("the library has cancelled its listen task", file=sys.stderr)
            proxy.listen_task = asyncio.create_task(proxy._execute_config_listen_task())
            keep_listening(proxy)

    proxy.listen_task.add_done_callback(restart)


class Login:
    """Has the clients of one login. Each connects at its first use."""

    def __init__(self, servers, user, password, namespace, group):
        builder = nacos.ClientConfigBuilder().server_address(servers).username(user).password(password).namespace_id(namespace)
        self.settings = builder.log_dir(os.path.abspath("logs")).cache_dir(os.path.abspath("cache")).load_cache_at_start(False).build()
        self.namespace, self.group, self.naming, self.config = namespace, group, None, None

    async def run_config(self, command, name, content="", md5=""):
        if not self.config:
            self.config = await nacos.NacosConfigService.create_config_service(self.settings)
            keep_listening(self.config.grpc_client_proxy)
        param = nacos.ConfigParam(data_id=name, group=self.group, content=content, cas_md5=md5)

        async def changed(_namespace, _group, _name, content):
            report(name, content)

        match command:
            case "get":
                return await self.config.get_config(param)
            case "remove":
                return await self.config.remove_config(param)
            case "listen":
                await self.config.add_listener(name, self.group, changed)
                return True
        return await self.config.publish_config(param)

    async def run_naming(self, command, name, *args):
        self.naming = self.naming or await nacos.NacosNamingService.create_naming_service(self.settings)
        service = {"service_name": name, "group_name": self.group}
        instances = [nacos.RegisterInstanceParam(**service, **parse(text)) for text in args]

        async def changed(found):
            report(name, format_all(found))

        match command:
            case "register":
                return await self.naming.register_instance(instances[0])
            case "batch":
                return await self.naming.batch_register_instances(nacos.BatchRegisterInstanceParam(**service, instances=instances))
            case "deregister":
                return await self.naming.deregister_instance(nacos.DeregisterInstanceParam(**service, **parse(args[0])))
            case "list":
                return format_all(await self.naming.list_instances(nacos.ListInstanceParam(**service, subscribe=False, healthy_only=None)))
            case "subscribe":
                await self.naming.subscribe(nacos.SubscribeServiceParam(**service, subscribe_callback=changed))
                return True
            case "services":
                page = await self.naming.list_services(nacos.ListServiceParam(namespace_id=self.namespace, group_name=self.group))
                return "\t".join(page.services)
        raise ValueError(command)


async def main():
    logins = []  # Earlier ones stay connected.
    while line := await asyncio.to_thread(sys.stdin.buffer.readline):
        command, *args = line.decode().rstrip("\n").split("\t")
        try:
            if command == "connect":
                logins.append(Login(*args))
                report("result", True)
            elif command in ("publish", "cas", "get", "remove", "listen"):
                report("result", await logins[-1].run_config(command, *args))
            else:
                report("result", await logins[-1].run_naming(command, *args))
        except Exception as error:
            report("result", f"error {error}")


for module in "naming", "config":
    logging.getLogger(module).addHandler(logging.lastResort)  # It prints warnings and errors.
asyncio.run(main())
