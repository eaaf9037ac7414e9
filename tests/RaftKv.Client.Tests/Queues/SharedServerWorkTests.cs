using System.Collections;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Google.Protobuf;
using Grpc.Net.Client;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Cli;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;
using RaftKv.Etcd.Wire;
using RaftKv.Hosting;

namespace RaftKv.Client.Tests.Queues;

/// <summary>Jobs, queues and the tool on a server that several teams share, each as a user with the documented permissions.</summary>
[Long]
public sealed class SharedServerWorkTests
{
    private const Permission.Types.Type Both = Permission.Types.Type.Readwrite;

    private static readonly JsonTypeInfo<int> Number = JsonSerializerOptions.Default.GetTypeInfo<int>();

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task The_documented_permissions_suffice_for_a_queue_and_for_the_tool(Home home)
    {
        await using TestServer server = await StartServerAsync(home);
        await using RaftKvClient root = Connect(server, "root");
        await root.PutAsync("raftkv/queues/other-team", "");
        await AddUsersAsync(
            server, ("app", [("mails/", Both), ("raftkv/queues/mails", Permission.Types.Type.Write)]),
            ("operator", [("mails/", Both), ("raftkv/queues/", Permission.Types.Type.Read)]));
        await using RaftKvClient client = Connect(server, "app");
        QueueHandlerOptions options = new() { AttemptsMax = 1, TimeToLive = Homes.LeaseTime };
        using IHost host = await StartHostAsync(client, store => store.AddQueueHandler<int, Work>("mails", Number, options));

        await client.Queues.EnqueueAsync("mails", 1, Number);
        await client.Queues.ScheduleAsync("mails", -1, Number, DateTimeOffset.UnixEpoch);
        await Until.True(
            async () => await client.Queues.GetStatusAsync("mails") is { Depth: 0, DeadLetters: 1 }
                && await root.GetAsync("raftkv/queues/mails") is not null,
            "the queue is drained and registered");

        string list = await RunAsync(server, "operator", "queues list");
        Assert.Matches(@"\nmails +active", list);
        Assert.DoesNotContain("other-team", list, StringComparison.Ordinal);
        Assert.Contains("IOException", await RunAsync(server, "operator", "queues dead mails"), StringComparison.Ordinal);
        Assert.Contains("Canceled 0", await RunAsync(server, "operator", "queues retry-running mails --yes"), StringComparison.Ordinal);
        await host.StopAsync();
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task An_application_with_a_prefix_needs_no_other_permission_and_the_tool_finds_its_work(Home home)
    {
        await using TestServer server = await StartServerAsync(home);
        await AddUsersAsync(server, ("shop", [("shop/", Both)]));
        await using RaftKvClient client = Connect(server, "shop");
        using IHost host = await StartHostAsync(
            client, static store => store.UseWorkPrefix("shop/").AddQueueMetrics("shop/mails").AddJob<Work>("cleanup", TimeSpan.FromDays(3650)));
        await Until.True(
            async () => await client.GetAsync("shop/jobs/cleanup/state") is not null && await client.GetAsync("shop/queues/shop/mails") is not null,
            "the job and the queue are registered");

        Assert.Contains("shop/mails", await RunAsync(server, "shop", "queues list --work-prefix shop/"), StringComparison.Ordinal);
        Assert.Contains("cleanup", await RunAsync(server, "shop", "jobs list --work-prefix shop/"), StringComparison.Ordinal);
        Assert.Contains(
            "no unfinished run", await RunAsync(server, "shop", "jobs skip cleanup --yes --work-prefix shop/", 1), StringComparison.Ordinal);
        Assert.Contains("end with a slash", await RunAsync(server, "shop", "jobs list --work-prefix shop", 1), StringComparison.Ordinal);
        await host.StopAsync();
    }

    [Theory, MemberData(nameof(Homes.Remote), MemberType = typeof(Homes))]
    public async Task The_doctor_examines_queues_and_a_misspelled_queue_does_not_look_empty(Home home)
    {
        await using TestServer server = await StartServerAsync(home);
        await using RaftKvClient client = TestClient.Connect(server.Url);
        await client.PutAsync("raftkv/queues/q", "");
        await client.Queues.EnqueueAsync("q", 1, Number);
        await (await client.Queues.TakeAsync("q", new TakeOptions { AttemptsMax = 1, TimeToLive = Homes.LeaseTime }))!.AbandonAsync();

        Assert.Contains("Check its name", await RunAsync(server, null, "queues dead Q", 1), StringComparison.Ordinal);
        Assert.Contains("No running items", await RunAsync(server, null, "queues running q"), StringComparison.Ordinal);
        Assert.Contains("'q' has 1 dead letter", await RunAsync(server, null, "doctor --skip-hashes", exitCode: null), StringComparison.Ordinal);
    }

    private static Task<TestServer> StartServerAsync(Home home) =>
        home == Home.Etcd ? RealEtcd.StartAsync("--bcrypt-cost=4") : TestServer.StartAsync("--bcrypt-cost=4");

    private static RaftKvClient Connect(TestServer server, string user) =>
        TestClient.Connect(server.Url, options => (options.User, options.Password) = (user, "secret"));

    private static async Task AddUsersAsync(TestServer server, params (string Name, (string Key, Permission.Types.Type Type)[] Permissions)[] users)
    {
        using GrpcChannel channel = GrpcChannel.ForAddress(server.Url);
        Auth.AuthClient auth = new(channel);
        foreach ((string name, (string Key, Permission.Types.Type Type)[] permissions) in users.Append(("root", [])))
        {
            await auth.UserAddAsync(new AuthUserAddRequest { Name = name, Password = "secret" });
            await auth.RoleAddAsync(new AuthRoleAddRequest { Name = name });
            await auth.UserGrantRoleAsync(new AuthUserGrantRoleRequest { User = name, Role = name });
            foreach ((string key, Permission.Types.Type type) in permissions)
            {
                ByteString end = ByteString.CopyFromUtf8(key.EndsWith('/') ? key[..^1] + '0' : "");
                Permission permission = new() { PermType = type, Key = ByteString.CopyFromUtf8(key), RangeEnd = end };
                await auth.RoleGrantPermissionAsync(new AuthRoleGrantPermissionRequest { Name = name, Perm = permission });
            }
        }
        await auth.AuthEnableAsync(new AuthEnableRequest());
    }

    private static async Task<IHost> StartHostAsync(IKeyValueStore store, Action<RaftKvBuilder> add)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
        add(new RaftKvBuilder(builder.Services.AddSingleton(store)));
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }

    private static async Task<string> RunAsync(TestServer server, string? user, string command, int? exitCode = 0)
    {
        using StringWriter output = new() { NewLine = "\n" };
        string[] arguments = [.. command.Split(' '), $"--endpoints={server.Url}", .. user is null ? (string[])[] : [$"--user={user}:secret"]];
        int ended = await CommandLine.RunAsync("raftkv", arguments, new(output, output, new Hashtable(), default));
        Assert.True(ended == (exitCode ?? ended), $"raftkv {command} ended with {ended}:\n{output}");
        return $"{output}";
    }

    internal sealed class Work : IQueueHandler<int>, IScheduledJob
    {
        public Task HandleAsync(QueueDelivery<int> delivery, CancellationToken cancellationToken) =>
            delivery.Value < 0 ? throw new IOException() : Task.CompletedTask;

        public Task RunAsync(JobRun run, CancellationToken cancellationToken) => Task.CompletedTask;
    }
}
