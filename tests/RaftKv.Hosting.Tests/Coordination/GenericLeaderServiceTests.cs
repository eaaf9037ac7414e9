using System.Collections.Concurrent;
using System.Text.RegularExpressions;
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

    [Fact]
    public async Task A_service_that_has_waited_behind_the_last_release_gets_a_higher_fencing_token()
    {
        using TemporaryFolder folder = new();
        await using TestHost host = await TestHost.StartAsync(folder, TestHost.FreezeLeases);
        using Job<Uri> current = new(host.Store, "2.5.0.0", _terms);
        long token = 0;

        // Release 0.10 leads with the token of the versioned election, which it enters after it has won the unversioned one.
        await foreach (Leadership unversioned in host.Store.Elections.LeadAsync(Job<Uri>.UnversionedName, new byte[1]))
        {
            await current.StartAsync(CancellationToken.None);
            await UntilContendersAsync(host.Store, 2);
            await foreach (Leadership released in host.Store.Elections.LeadAsync(Job<Uri>.NameAt("2.4.0.0"), new byte[1]))
            {
                token = released.FencingToken;
                Assert.Empty(_terms);
                break;
            }
            break;
        }

        await Until.True(() => !_terms.IsEmpty, "the current one takes over");
        Assert.True(_terms.Single().FencingToken > token);
        await current.StopAsync(CancellationToken.None);
    }

    private static Task UntilContendersAsync(KeyValueStore store, int count) =>
        Until.True(async () => await store.CountAsync(KeyRange.Prefix("services/")) == count, $"{count} keys contend");

    private sealed class Job<T>(IKeyValueStore store, string version, ConcurrentQueue<Leadership> terms) : LeaderBackgroundService(store)
    {
        public static string UnversionedName => Regex.Replace(NameAt("1.0"), @", Version=[^\]]+", "");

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
