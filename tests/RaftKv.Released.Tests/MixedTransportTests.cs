using System.Collections.Concurrent;
using Microsoft.Extensions.Logging.Abstractions;

namespace RaftKv.Released.Tests;

/// <summary>Members with a release's libraries and members with today's share a cluster over a custom transport.</summary>
public sealed class MixedTransportTests
{
    private readonly ConcurrentDictionary<long, Action<long, long?, byte[]>> _network = new();
    private readonly Dictionary<long, Func<string, Task<string?>>> _members = [];

    [Fact, External, Slow]
    public async Task A_cluster_with_a_custom_transport_is_upgraded_and_rolled_back_one_member_at_a_time()
    {
        LibraryContext release = MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        try
        {
            for (long member = 1; member <= 3; member++)
                await RestartAsync(folder.Path, member, release);
            await ExerciseAsync("released", leader: 1);

            await RestartAsync(folder.Path, 3, release: null);
            await ExerciseAsync("one upgraded", leader: 1);
            await Until.True(async () => await MoveLeaderAsync(1) && await _members[3]("move") == "done", "the release accepts a forwarded change");
            await RestartAsync(folder.Path, 2, release: null);
            await ExerciseAsync("two upgraded", leader: 2);
            await Until.True(async () => await MoveLeaderAsync(2) && await _members[3]("move") == "done", "member 3 forwards a change");

            await RestartAsync(folder.Path, 2, release);
            await ExerciseAsync("one rolled back", leader: 2);
        }
        finally
        {
            await Task.WhenAll(_members.Values.Select(static member => member("stop")));
        }
    }

    private async Task RestartAsync(string folder, long member, LibraryContext? release)
    {
        if (_members.Remove(member, out Func<string, Task<string?>>? running))
            await running("stop");
        _members[member] = await (release is null
            ? TransportReplica.StartAsync(folder, member, _network, NullLoggerFactory.Instance)
            : release.Call<Task<Func<string, Task<string?>>>>(
                typeof(TransportReplica), nameof(TransportReplica.StartAsync), folder, member, _network, NullLoggerFactory.Instance));
    }

    private async Task<bool> MoveLeaderAsync(long leader) => await _members[leader]($"{leader}") == "done";

    private async Task ExerciseAsync(string stage, long leader)
    {
        await Until.True(() => MoveLeaderAsync(leader), $"member {leader} leads");
        foreach ((long id, Func<string, Task<string?>> member) in _members)
        {
            Assert.Equal(("done", "done"), (await member($"{stage} {id}"), await member("lease")));
            Assert.Equal($"{stage} {id}", await _members[id % 3 + 1]("get"));
        }
    }
}
