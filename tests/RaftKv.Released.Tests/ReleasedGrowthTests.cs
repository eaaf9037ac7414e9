using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using RaftKv.Hosting;
using RaftKv.Node;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Released.Tests;

/// <summary>An application of an earlier release that ran alone with default options is given <c>Peers</c>, and nothing else.</summary>
public sealed class ReleasedGrowthTests
{
    // Growing mostly waits for promotions, so the releases run side by side. The rows of a theory would run one after another.
    [Long, Slow]
    [Fact]
    public Task A_single_member_application_grows_to_three_members_that_keep_its_data_after_it_stops()
    {
        Dictionary<string, Task> runs = ReleasedFiles.ReleasesWithHosts().Select<TheoryDataRow<string>, string>(static row => row.Data)
            .ToDictionary(static release => release, GrowAsync);
        return Assert.AllAsync(runs, static run => run.Value);
    }

    private static async Task GrowAsync(string release)
    {
        using ReleasedFiles files = new(release, "application");
        string peers = string.Join(',', FreePorts.Pick(3));
        using IHost second = await StartAsync(files, "second", peers);
        using IHost third = await StartAsync(files, "third", peers);
        using IHost first = await StartAsync(files, "application", peers);
        KeyValueStore[] stores = [.. new[] { second, third }.Select(static host => host.Services.GetRequiredService<KeyValueStore>())];

        await Until.True(
            () => stores.All(static store => store.Members.List().Count(static member => member.Kind == MemberKind.Voter) == 3), "three vote");
        await stores[0].ReadBarrierAsync();
        await first.StopAsync();

        Assert.Equal(files.Seen("application"), await Contents.DescribeWithLeasesAsync(stores[1]));
        await stores[0].PutAsync("later", "without the first");
        await Task.WhenAll(second.StopAsync(), third.StopAsync());
    }

    private static async Task<IHost> StartAsync(ReleasedFiles files, string name, string peers)
    {
        string contentRoot = Directory.CreateDirectory(files.PathOf(name)).FullName;
        HostApplicationBuilder builder = new(new HostApplicationBuilderSettings { ContentRootPath = contentRoot, DisableDefaults = true });
        builder.Configuration.AddInMemoryCollection([new("RaftKv:Peers", peers), new("RaftKv:RequestTimeout", "00:01:00")]);
        builder.Services.AddSingleton<TimeProvider>(new ShiftedClock(files.WrittenAt));
        builder.AddRaftKv();
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }
}
