using System.Collections.Concurrent;
using RaftKv.Coordination;

namespace RaftKv.Hosting.Tests;

/// <summary>The full name of a generic type contains assembly versions, and still one instance of its service leads.</summary>
public sealed class GenericLeaderServiceTests
{
    private readonly ConcurrentQueue<Leadership> _terms = new();

    [Fact]
    public async Task Two_versions_of_a_generic_service_never_lead_at_the_same_time()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, TestHost.FreezeLeases);
        using Job<Uri> older = new(host.Store, "2.4.0.0", _terms), newer = new(host.Store, "2.5.0.0", _terms);
        await older.StartAsync(CancellationToken.None);
        await Until.True(() => _terms.Count == 1, "the older one leads");

        await newer.StartAsync(CancellationToken.None);
        await UntilContendersAsync(host.Store, 3);
        Assert.Single(_terms);
        await older.StopAsync(CancellationToken.None);

        await Until.True(() => _terms.Count == 2, "the newer one leads");
        Assert.True(_terms.Last().FencingToken > _terms.First().FencingToken);
        await newer.StopAsync(CancellationToken.None);
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_generic_service_does_not_lead_while_an_instance_of_release_4ad1ca47_leads(bool isRolledBack)
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, TestHost.FreezeLeases);
        using Job<Uri> current = new(host.Store, "2.5.0.0", _terms);
        if (isRolledBack)
        {
            await current.StartAsync(CancellationToken.None);
            await Until.True(() => _terms.Count == 1, "the current one leads");
        }

        // That release campaigns under the whole name.
        long token = 0;
        await foreach (Leadership released in host.Store.Elections.LeadAsync(Job<Uri>.NameAt("2.4.0.0"), new byte[1]))
        {
            if (!isRolledBack)
                await current.StartAsync(CancellationToken.None);
            await UntilContendersAsync(host.Store, 4);
            Assert.DoesNotContain(_terms, static term => !term.Lost.IsCancellationRequested);
            token = released.FencingToken;
            break;
        }

        await Until.True(() => _terms.Any(term => term.IsHeld && term.FencingToken > token), "the current one takes over");
        await current.StopAsync(CancellationToken.None);
    }

    private static Task UntilContendersAsync(KeyValueStore store, int count) =>
        Until.True(async () => await store.CountAsync(KeyRange.Prefix("services/")) == count, $"{count} keys contend");

    private sealed class Job<T>(IKeyValueStore store, string version, ConcurrentQueue<Leadership> terms) : LeaderBackgroundService(store)
    {
        protected override string ElectionName => NameAt(version);

        public static string NameAt(string version) =>
            $"services/{typeof(Job<T>).FullName}".Replace($"={typeof(T).Assembly.GetName().Version}", $"={version}", StringComparison.Ordinal);

        protected override Task LeadAsync(Leadership leadership, CancellationToken stoppingToken)
        {
            terms.Enqueue(leadership);
            return Task.Delay(Timeout.InfiniteTimeSpan, TimeProvider.System, stoppingToken);
        }
    }
}
