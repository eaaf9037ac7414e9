using System.Collections.Concurrent;
using RaftKv.Samples.Cluster.Processes;

namespace RaftKv.Released.Tests;

/// <summary>A cluster with <c>Members</c> is upgraded from the last release, with and without a shared secret.</summary>
public sealed class ListedMembersUpgradeTests
{
    private readonly ConcurrentDictionary<long, Func<string, Task<string?>>> _members = [];
    private readonly ConcurrentQueue<(long Member, string Key)> _acknowledged = [];

    [Theory, External, Slow]
    [InlineData("")]
    [InlineData("5f0c9d2e7b8a41c3a6e1d4b7f2093c58")]
    public async Task Three_members_are_upgraded_one_by_one_under_writes_and_lose_nothing(string secret)
    {
        LibraryContext release = MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        using CancellationTokenSource stopWriting = new();
        string members = string.Join(',', FreePorts.Pick(3).Select(static (address, index) => $"{index + 1}={address}"));
        long[] ids = [1, 2, 3];
        try
        {
            foreach (long id in ids)
            {
                _members[id] = await release.Call<Task<Func<string, Task<string?>>>>(
                    typeof(ListedMember), nameof(ListedMember.StartAsync), folder.Path, id, members, secret);
            }
            Task writing = Task.WhenAll(ids.Select(id => Task.Run(() => WriteAsync(id, stopWriting.Token))));
            await WriteUnderLeaderAsync(1);

            foreach (long id in ids)
            {
                await _members[id]("stop");
                _members[id] = await ListedMember.StartAsync(folder.Path, id, members, secret);
                // Member 3 runs the release until the last step, so both builds lead.
                await WriteUnderLeaderAsync(3);
                await WriteUnderLeaderAsync(id);
            }
            await stopWriting.CancelAsync();
            await writing;

            foreach (long id in ids)
                Assert.Empty(_acknowledged.Select(static write => write.Key).Except((await _members[id]("keys"))!.Split(' ')));
        }
        finally
        {
            await stopWriting.CancelAsync();
            await Task.WhenAll(_members.Values.Select(static member => member("stop")));
        }
    }

    private async Task WriteAsync(long member, CancellationToken stop)
    {
        using PeriodicTimer pace = new(TimeSpan.FromMilliseconds(10), TimeProvider.System);
        for (int number = 0; !stop.IsCancellationRequested && await pace.WaitForNextTickAsync(CancellationToken.None); number++)
        {
            string key = $"key-{member}-{number}";
            if (await _members[member]($"put {key}") is not null)
                _acknowledged.Enqueue((member, key));
        }
    }

    private async Task WriteUnderLeaderAsync(long leader)
    {
        await Until.True(async () => await _members[leader]("lead") is not null, $"member {leader} leads");
        int before = _acknowledged.Count;
        await Until.True(
            () => _acknowledged.Skip(before).CountBy(static write => write.Member).Count(static writes => writes.Value >= 10) == 3,
            $"all members write while member {leader} leads");
    }
}
