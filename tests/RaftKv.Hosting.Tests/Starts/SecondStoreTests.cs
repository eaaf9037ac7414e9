using System.Diagnostics;
using System.Net;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Tests.Nodes;
using RaftKv.Node;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Starts;

/// <summary>Settings that would create a second, empty store. Source: docs/reference/hosting.md, "When a new store is refused".</summary>
public sealed class SecondStoreTests : IDisposable
{
    private const string Pod = "KUBERNETES_SERVICE_HOST=127.0.0.1";

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    [Theory]
    [InlineData("RaftKv:Peers=", "RaftKv:Peers is blank.*RaftKv:Voters to 1")]
    [InlineData("RaftKv:Members=", "RaftKv:Members is blank")]
    [InlineData("RaftKv:Members=,", "RaftKv:Members is blank")]
    [InlineData("RaftKv:JoinThrough= RaftKv:NodeId=2", "RaftKv:JoinThrough is blank")]
    [InlineData("RaftKv:DataDirectory= RaftKv:Voters=1", "RaftKv:DataDirectory is blank")]
    [InlineData("RaftKv:DataDirectory= RaftKv:Peers=127.0.0.1:1,127.0.0.1:2", "RaftKv:DataDirectory is blank")]
    [InlineData(Pod, "Kubernetes.*RaftKv:Peers.*RaftKv:Voters to 1")]
    [InlineData("RaftNode:Peers=", "RaftNode:Peers is blank")]
    [InlineData("RaftNode:DataDirectory=", "RaftNode:DataDirectory is blank")]
    [InlineData("RaftNode:Voters=3 " + Pod, "Kubernetes.*RaftNode:Voters to 1")]
    public async Task A_new_store_that_may_lack_a_setting_is_refused_before_anything_is_written(string settings, string message)
    {
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(settings));

        Assert.Matches(message, refusal.Message);
        Assert.Empty(Directory.EnumerateFileSystemEntries(_folder.Path));
    }

    [Theory]
    [InlineData("RaftKv:Peers= RaftKv:Voters=1")]
    [InlineData("RaftKv:Peers= RaftKv:Members=1=127.0.0.1:1 RaftKv:NodeId=1")]
    [InlineData("RaftKv:Peers= RaftKv:DataDirectory= RaftKv:InMemory=true " + Pod)]
    [InlineData("RaftKv:JoinThrough=")]
    [InlineData("RaftKv:Voters=1 " + Pod)]
    [InlineData("environment=Development " + Pod)]
    public Task A_store_that_is_single_on_purpose_is_created(string settings) => OpenAsync(settings);

    [Fact]
    public async Task An_existing_store_opens_with_the_settings_that_refuse_a_new_one()
    {
        await OpenAsync("");

        Assert.Equal(3, await OpenAsync("RaftKv:Peers= RaftKv:DataDirectory= " + Pod));
    }

    [Theory]
    [InlineData("Peers")]
    [InlineData("Members")]
    public async Task Options_that_the_application_binds_itself_are_refused_with_a_blank_list_too(string name)
    {
        KeyValueStoreOptions options = new ConfigurationBuilder()
            .AddInMemoryCollection(new Dictionary<string, string?> { ["DataDirectory"] = _folder.Path, [name] = "" }).Build()
            .Get<KeyValueStoreOptions>()!;

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(
            async () => await (await KeyValueStore.OpenAsync(options)).DisposeAsync());

        Assert.Contains($"{name} is blank", refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("Peers", "", "Own:Peers is blank")]
    [InlineData("RequestTimeout", "5", "Own:RequestTimeout is '5', but must be a duration")]
    public async Task Hosted_options_from_the_standard_binder_are_refused_too(string name, string value, string message)
    {
        HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(new() { ContentRootPath = _folder.Path });
        builder.Configuration[$"Own:{name}"] = value;
        builder.AddRaftKv(builder.Configuration.GetSection("Own").Bind);
        using IHost host = builder.Build();

        Exception refusal = await Assert.ThrowsAnyAsync<Exception>(() => host.Services.GetRequiredService<KeyValueStore>().StartAsync());

        Assert.Contains(message, refusal.Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("RaftKv:Voters=1", "RaftKv:ClusterId=shop", "raftkv-1")]
    [InlineData("RaftKv:Voters=1", "RaftKv:NodeId=2", "raftkv-1")]
    [InlineData("RaftNode:ClusterId=bank", "RaftNode:ClusterId=shop", "bank-1")]
    public async Task A_setting_that_changes_the_default_directory_is_refused_beside_the_old_store(string before, string after, string oldStore)
    {
        await OpenAsync(before);
        string[] files = Directory.GetFileSystemEntries(_folder.Path, "*", SearchOption.AllDirectories);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => OpenAsync(after));

        Assert.Matches($"{oldStore}.*ClusterId.*DataDirectory", refusal.Message);
        Assert.Equal(files, Directory.GetFileSystemEntries(_folder.Path, "*", SearchOption.AllDirectories));
    }

    [Fact]
    public async Task A_second_store_a_second_replica_and_a_configured_directory_are_created_beside_a_store()
    {
        await OpenAsync("");

        await OpenAsync("RaftKv:DataDirectory=data/chosen");
        await OpenAsync("", storeKey: "billing");
        await OpenAsync($"RaftKv:NodeId=2 RaftKv:Members=2={FreePorts.Pick(1)[0]}", storeKey: "billing", opensKeyed: false);
    }

    [Long]
    [Fact]
    public async Task A_replica_beside_an_unused_store_bootstraps_no_cluster_but_joins_one()
    {
        await OpenAsync("");
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(2);
        string shared = $"RaftKv:ClusterId=shop RaftKv:Voters=1 RaftKv:SharedSecret={HttpCluster.Secret.Replace(' ', '-')}";
        await using (TestHost alone = Build($"{shared} RaftKv:Peers={addresses[0]}"))
        {
            await alone.Store.StartAsync();
            await Until.True(() => alone.Store.Status is { IsReady: true } || Says(alone, "raftkv-1"), "the replica has decided");
            Assert.False(alone.Store.Status.IsReady);
        }
        await using TestHost first = Build($"{shared} RaftKv:Peers={addresses[1]} RaftKv:DataDirectory=elsewhere");
        await first.Store.PutAsync("greeting", "hello");

        await using TestHost second = Build($"{shared} RaftKv:Peers={addresses[1]} RaftKv:Listen={addresses[0]}");

        Assert.Equal("hello", (await second.Store.GetAsync("greeting"))?.ValueText);

        static bool Says(TestHost host, string text) => host.Store.Status.NotReadyReason?.Contains(text, StringComparison.Ordinal) == true;
    }

    [Long]
    [Fact]
    public async Task A_program_that_is_restarted_from_another_working_directory_creates_no_second_store()
    {
        string project = Path.Combine(_folder.Path, "Shop");
        string program = Directory.CreateDirectory(Path.Combine(project, "bin", "Debug")).FullName;
        string elsewhere = Directory.CreateDirectory(Path.Combine(_folder.Path, "elsewhere")).FullName;
        await File.WriteAllTextAsync(Path.Combine(project, "Shop.csproj"), "");
        foreach (string file in Directory.GetFiles(Path.Combine(AppContext.BaseDirectory, "FailingApp")))
            File.Copy(file, Path.Combine(program, Path.GetFileName(file)));

        await RequireRefusalAsync(elsewhere, "working directory");
        Assert.Equal(0, (await RunAsync(project)).ExitCode);
        await RequireRefusalAsync(program, Path.Combine(project, "data"));
        await RequireRefusalAsync(elsewhere, Path.Combine(project, "data"), "--Directory=data/nodes/raftnode-1");
        Assert.Equal(0, (await RunAsync(elsewhere, "--Directory=other")).ExitCode);

        Task<(int ExitCode, string Output)> RunAsync(string workingDirectory, params string[] arguments) => Programs.RunAsync(
            new ProcessStartInfo("dotnet") { WorkingDirectory = workingDirectory },
            [Path.Combine(program, "RaftKv.FailingApp.dll"), "--RaftNode:ClusterId=raftnode", "--RaftNode:LogSegmentBytes=65536", .. arguments]);

        async Task RequireRefusalAsync(string workingDirectory, string text, params string[] arguments)
        {
            (int exitCode, string output) = await RunAsync(workingDirectory, arguments);
            Assert.True(exitCode != 0 && output.Contains(text, StringComparison.Ordinal), output);
            Assert.False(Directory.Exists(Path.Combine(workingDirectory, "data")));
        }
    }

    private TestHost Build(string settings, string? storeKey = null)
    {
        Dictionary<string, string?> values = settings.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(static setting => setting.Split('=', 2)).ToDictionary(static parts => parts[0], string? (parts) => parts[1]);
        bool isNode = settings.StartsWith("RaftNode", StringComparison.Ordinal);
        values[$"{(isNode ? "RaftNode" : "RaftKv")}:RequestTimeout"] = TestHost.RequestTime;
        values[$"{(isNode ? "RaftNode" : "RaftKv")}:LogSegmentBytes"] = "65536";
        return TestHost.Build(_folder, values, builder =>
        {
            builder.Environment.EnvironmentName = values.GetValueOrDefault("environment") ?? Environments.Production;
            if (isNode)
                builder.AddRaftNode(static (_, _) => new Tally());
            else
                builder.AddRaftKv();
            if (storeKey is not null)
                builder.AddRaftKv(storeKey);
        });
    }

    // Opens one member before the host starts, when the application's other stores have not been resolved. Returns the revision of a write.
    private async Task<long> OpenAsync(string settings, string? storeKey = null, bool opensKeyed = true)
    {
        await using TestHost host = Build(settings, storeKey);
        if (host.Services.GetService<Hosting.Nodes.NodeMember>() is { } node)
        {
            await node.OpenAsync();
            return 0;
        }
        KeyValueStore store = host.Services.GetRequiredKeyedService<KeyValueStore>(opensKeyed ? storeKey : null);
        await store.StartAsync();
        return settings.Contains("Peers=127", StringComparison.Ordinal) ? 0 : (await store.PutAsync("greeting", "hello")).Revision;
    }
}
