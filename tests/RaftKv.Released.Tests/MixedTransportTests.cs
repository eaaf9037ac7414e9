using System.Collections.Concurrent;

namespace RaftKv.Released.Tests;

/// <summary>Members with a release's libraries and members with today's share a cluster over a custom transport.</summary>
public sealed class MixedTransportTests
{
    private readonly ConcurrentDictionary<long, Action<long, long?, byte[]>> _network = new();
    private readonly Dictionary<long, Func<string, Task<string?>>> _members = [];

    // A leader of c45f9e60 takes no forwarded change over a custom transport, so its follower can only name it.
    [Theory, External]
    [InlineData("c45f9e60", "leader 1")]
    [InlineData(null, "done")]
    public async Task A_cluster_with_a_custom_transport_is_upgraded_and_rolled_back_one_member_at_a_time(string? commit, string moveResult)
    {
        LibraryContext release = MixedObjectTests.Release(commit);
        using TemporaryFolder folder = new();
        try
        {
            for (long member = 1; member <= 3; member++)
                await RestartAsync(folder.Path, member, release);
            await ExerciseAsync("released", leader: 1);

            await RestartAsync(folder.Path, 3, release: null);
            await ExerciseAsync("one upgraded", leader: 1);
            await Until.True(async () => await MoveLeaderAsync(1) && await _members[3]("move") == moveResult, $"member 3 reports '{moveResult}'");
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
            ? TransportReplica.StartAsync(folder, member, _network)
            : release.Call<Task<Func<string, Task<string?>>>>(
                typeof(TransportReplica), nameof(TransportReplica.StartAsync), folder, member, _network));
    }

    // A follower of c45f9e60 does not forward the request, so each member is tried.
    private async Task<bool> MoveLeaderAsync(long leader)
    {
        foreach (Func<string, Task<string?>> member in _members.Values)
        {
            if (await member($"{leader}") == "done")
                return true;
        }
        return false;
    }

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
