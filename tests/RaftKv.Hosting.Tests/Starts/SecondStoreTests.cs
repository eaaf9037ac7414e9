using System.Net;
using System.Text;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting.Tests.Nodes;
using RaftKv.Node;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Hosting.Tests.Starts;

/// <summary>Settings that would create a second, empty store. Source: docs/using/hosting.md, "When a new store is refused".</summary>
public sealed class SecondStoreTests : IDisposable
{
    private const string Development = "environment=Development";
    private const int SettingsMissing = 780;
    private const int OneVoterBesideLearners = 781;

    private readonly TemporaryFolder _folder = new();

    public void Dispose() => _folder.Dispose();

    // In the settings, ~ is the absolute path of the content root.
    [Theory]
    [InlineData("", "\"RaftKv\": { \"DataDirectory\": \".+\", \"Voters\": 1 }.*remove Voters.*Development.*RaftKv:InMemory")]
    [InlineData("environment=Staging", "outside the Development environment")]
    [InlineData("RaftKv:Voters=1", "\"DataDirectory\"")]
    [InlineData("RaftKv:Voters=1 RaftKv:DataDirectory=data", "absolute path")]
    [InlineData("RaftKv:DataDirectory=~/store", "/store\", \"Voters\": 1 }")]
    [InlineData("RaftKv:Restore:Folder=~/backups", "\"Voters\": 1")]
    [InlineData("RaftKv:Members=1=127.0.0.1:1 RaftKv:NodeId=1", "{ \"DataDirectory\": \"[^\"]+\" }")]
    [InlineData("RaftNode:Voters=1", "\"RaftNode\": { \"DataDirectory\".*RaftNode:InMemory")]
    [InlineData("RaftNode:DataDirectory=~/node", "\"Voters\": 1")]
    [InlineData("RaftKv:Peers= RaftKv:DataDirectory=~/store", "RaftKv:Peers is blank.*RaftKv:Voters to 1")]
    [InlineData("RaftKv:Peers= " + Development, "RaftKv:Peers is blank")]
    [InlineData("RaftKv:Members=, " + Development, "RaftKv:Members is blank")]
    [InlineData("RaftKv:JoinThrough= RaftKv:NodeId=2 " + Development, "RaftKv:JoinThrough is blank")]
    [InlineData("RaftKv:DataDirectory= " + Development, "RaftKv:DataDirectory is blank")]
    [InlineData("RaftKv:DataDirectory= RaftKv:Peers=127.0.0.1:1,127.0.0.1:2", "RaftKv:DataDirectory is blank")]
    [InlineData("RaftNode:Peers= " + Development, "RaftNode:Peers is blank")]
    [InlineData("RaftNode:DataDirectory= " + Development, "RaftNode:DataDirectory is blank")]
    public async Task Startup_refuses_a_new_store_that_lacks_a_setting_before_anything_is_written(string settings, string message)
    {
        await using TestHost host = Build(settings);

        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => host.Host.StartAsync());

        Assert.Matches(message, refusal.Message);
        Assert.Empty(Directory.EnumerateFileSystemEntries(_folder.Path));
    }

    [Theory]
    [InlineData(Development)]
    [InlineData("RaftKv:DataDirectory=~/store RaftKv:Voters=1")]
    [InlineData("RaftKv:DataDirectory=~/store RaftKv:Voters=1 RaftKv:Peers=")]
    [InlineData("RaftKv:DataDirectory=~/store RaftKv:Members=1=127.0.0.1:1 RaftKv:NodeId=1")]
    [InlineData("RaftKv:Peers= RaftKv:DataDirectory= RaftKv:InMemory=true")]
    [InlineData("RaftKv:JoinThrough= " + Development)]
    [InlineData("RaftNode:DataDirectory=~/node RaftNode:Voters=1")]
    public async Task A_store_is_created_without_a_warning_if_the_application_says_where_and_with_whom(string settings) =>
        Assert.DoesNotContain(SettingsMissing, await StartAndStopAsync(settings));

    [Fact]
    public async Task The_settings_of_the_refusal_create_a_store_when_they_are_pasted()
    {
        string path = Path.Combine(_folder.Path, "billing");
        RaftKvException refusal = await Assert.ThrowsAsync<RaftKvException>(() => StartAsync(null));

        await StartAsync($"{{ {refusal.Message.Split("Add ")[1].Split(" to appsettings.json")[0]} }}");

        Assert.True(File.Exists(Path.Combine(path, "identity")));

        async Task StartAsync(string? json)
        {
            HostApplicationBuilder builder = Host.CreateEmptyApplicationBuilder(null);
            if (json is null)
                builder.Configuration["RaftKv:Clusters:billing:DataDirectory"] = path;
            else
                builder.Configuration.AddJsonStream(new MemoryStream(Encoding.UTF8.GetBytes(json)));
            builder.AddRaftKv("billing", static options => options.LogSegmentBytes = 65536);
            using IHost host = builder.Build();
            await host.Services.GetRequiredKeyedService<KeyValueStore>("billing").StartAsync();
        }
    }

    [Theory]
    [InlineData("RaftKv:Peers= RaftKv:DataDirectory=")]
    [InlineData("RaftKv:Voters=1")]
    [InlineData("RaftNode:Voters=3")]
    public async Task An_existing_member_opens_and_warns_with_the_settings_that_refuse_a_new_one(string settings)
    {
        await StartAndStopAsync($"{settings[..settings.IndexOf(':', StringComparison.Ordinal)]}:Voters=3 {Development}");

        Assert.Contains(SettingsMissing, await StartAndStopAsync(settings));
    }

    [Fact]
    public async Task The_warning_of_an_existing_member_suggests_the_directory_that_has_its_data()
    {
        await StartAndStopAsync(Development);
        await using TestHost host = Build("");

        await host.Host.StartAsync();

        await Until.True(() => host.Log.Warnings.Any(static line => line.EventId == SettingsMissing), "the member warns");
        Assert.Contains(
            $"\"{Path.Combine(_folder.Path, "data", "raftkv-1").Replace('\\', '/')}\"",
            Assert.Single(host.Log.Warnings, static line => line.EventId == SettingsMissing).Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Startup_throws_if_the_directory_belongs_to_another_cluster()
    {
        await StartAndStopAsync("RaftKv:DataDirectory=~/store RaftKv:Voters=1");
        await using TestHost host = Build("RaftKv:DataDirectory=~/store RaftKv:Voters=1 RaftKv:ClusterId=other");

        Assert.Equal(RaftKvError.WrongDirectory, (await Assert.ThrowsAsync<RaftKvException>(() => host.Host.StartAsync())).Error);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task An_application_that_keeps_trying_or_ignores_failures_starts_despite_a_refusal(bool keepsTrying)
    {
        await using TestHost host = Build($"RaftKv:KeepsTrying={keepsTrying}", builder => builder.Services.Configure<HostOptions>(options =>
            options.BackgroundServiceExceptionBehavior = keepsTrying ? default : BackgroundServiceExceptionBehavior.Ignore));

        await host.Host.StartAsync();

        await Until.True(() => host.Store.Status.Fault?.Message.Contains("Voters", StringComparison.Ordinal) == true, "the reason is reported");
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

    [Long]
    [Fact]
    public async Task An_empty_replica_without_a_directory_setting_bootstraps_no_cluster_but_joins_one()
    {
        IReadOnlyList<IPEndPoint> addresses = FreePorts.Pick(2);
        string shared = $"RaftKv:Voters=1 RaftKv:SharedSecret={HttpCluster.Secret.Replace(' ', '-')}";
        await using (TestHost alone = Build($"{shared} RaftKv:Peers={addresses[0]}"))
        {
            await alone.Host.StartAsync();
            await Until.True(() => alone.Store.Status is { IsReady: true } || Says(alone, "\"DataDirectory\""), "the replica has decided");
            Assert.False(alone.Store.Status.IsReady);
        }
        await using TestHost first = Build($"{shared} RaftKv:Peers={addresses[1]} RaftKv:DataDirectory=~/elsewhere");
        await first.Store.PutAsync("greeting", "hello");
        Assert.DoesNotContain(first.Log.Warnings, static line => line.EventId == OneVoterBesideLearners);

        await using TestHost second = Build($"{shared} RaftKv:Peers={addresses[1]} RaftKv:Listen={addresses[0]}");

        Assert.Equal("hello", (await second.Store.GetAsync("greeting"))?.ValueText);
        Assert.Single(first.Log.Warnings, static line => line.EventId == OneVoterBesideLearners);

        static bool Says(TestHost host, string text) => host.Store.Status.NotReadyReason?.Contains(text, StringComparison.Ordinal) == true;
    }

    [Theory]
    [InlineData("RaftKv:Voters=1", "data/raftkv-1")]
    [InlineData("RaftNode:Voters=1", "data/nodes/raftnode-1")]
    [InlineData("RaftKv:DataDirectory=Data", "")]
    [InlineData("RaftKv:DataDirectory=.", "")]
    [InlineData("RaftKv:Backup:Folder=backups", "data/raftkv-1")]
    public async Task Only_a_directory_that_holds_nothing_but_a_member_gets_a_gitignore_file(string settings, string folder)
    {
        await File.WriteAllTextAsync(Path.Combine(_folder.Path, "Program.cs"), "");

        await StartAndStopAsync($"{settings} {Development}");

        Assert.Equal(
            folder == "" ? [] : [Path.GetFullPath(Path.Combine(_folder.Path, folder, ".gitignore"))],
            Directory.GetFiles(_folder.Path, ".gitignore", SearchOption.AllDirectories));
    }

    private TestHost Build(string settings, Action<HostApplicationBuilder>? add = null)
    {
        Dictionary<string, string?> values = settings.Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .Select(static setting => setting.Split('=', 2))
            .ToDictionary(static parts => parts[0], string? (parts) => parts[1].Replace("~", _folder.Path, StringComparison.Ordinal));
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
            add?.Invoke(builder);
        });
    }

    // Returns the IDs of the warnings.
    private async Task<int[]> StartAndStopAsync(string settings)
    {
        TestHost host = Build(settings);
        await using (host)
        {
            await host.Host.StartAsync();
            await Until.True(() => host.Log.Lines.Any(static line => line.Contains(" is open: ", StringComparison.Ordinal)), "the member is open");
        }
        return [.. host.Log.Warnings.Select(static line => line.EventId)];
    }
}
