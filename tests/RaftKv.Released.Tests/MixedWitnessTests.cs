using System.Net;
using RaftKv.Coordination;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using Member = System.Func<string, System.Threading.Tasks.Task>;

namespace RaftKv.Released.Tests;

/// <summary>Two full members and a witness. One full member runs the last release.</summary>
public sealed class MixedWitnessTests
{
    private const int Witness = 2;
    private const string Secret = "7Gq2xLw9Zr4Tb1Vn8Kd3Hs6Yc5Mf0Pj";

    [Theory, External, Slow]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Each_full_member_serves_with_the_witness_while_the_other_is_stopped(bool isWitnessReleased)
    {
        LibraryContext libraries = MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Task<Member> Start(int member) => member == 0 || (member == Witness && isWitnessReleased)
            ? libraries.Call<Task<Member>>(typeof(Replica), nameof(Replica.StartAsync), folder.Path, member, addresses)
            : Replica.StartAsync(folder.Path, member, addresses);

        Member[] members = await Task.WhenAll(Start(0), Start(1));
        try
        {
            await members[0]("put first");
            Task<Member> joining = Start(Witness);
            await members[1]("add witness");
            members = [.. members, await joining];
            await members[Witness]("await role");
            for (int stopped = 0; stopped < 2; stopped++)
            {
                await members[stopped]("stop");
                await members[1 - stopped]($"put k{stopped}");
                members[stopped] = await Start(stopped);
                await members[stopped]($"get k{stopped}");
            }
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member("stop")));
        }
    }

    [Slow]
    [Theory, External, InlineData(0), InlineData(1)]
    public async Task A_follower_keeps_its_lock_under_a_leader_of_the_other_build_until_its_key_is_deleted(int leader)
    {
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Member[] members = await Task.WhenAll(
            MixedObjectTests.LastRelease().Call<Task<Member>>(typeof(Replica), nameof(Replica.StartAsync), folder.Path, 0, addresses),
            Replica.StartAsync(folder.Path, 1, addresses));
        try
        {
            await members[1 - leader]("follow");
            await members[1 - leader]("hold");
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member("stop")));
        }
    }

    // The erasure releases the log, so the witness needs a snapshot. A witness of 0.10 cannot do without the state.
    [Theory, External, Slow]
    [InlineData(true, false, false)]
    [InlineData(false, true, false)]
    [InlineData(true, true, false)]
    [InlineData(false, true, true)]
    public async Task A_witness_that_joins_a_compacted_log_votes_and_keeps_no_data_with_this_build(
        bool isLeaderReleased, bool isWitnessReleased, bool isBridgeRelease)
    {
        LibraryContext libraries = isBridgeRelease ? MixedObjectTests.BridgeRelease() : MixedObjectTests.LastRelease();
        using TemporaryFolder folder = new();
        IPEndPoint[] addresses = [.. FreePorts.Pick(3)];
        Task<Member> Start(int member, bool isReleased) => isReleased
            ? libraries.Call<Task<Member>>(typeof(Replica), nameof(Replica.StartAsync), folder.Path, member, addresses)
            : Replica.StartAsync(folder.Path, member, addresses);

        Member[] members = await Task.WhenAll(Start(0, isReleased: true), Start(1, isReleased: false));
        try
        {
            int leader = isLeaderReleased ? 0 : 1;
            await members[leader]($"put {Secret}");
            await members[leader]("erase");
            await members[1 - leader]("follow");
            Task<Member> joining = Start(Witness, isWitnessReleased);
            await members[leader]("add witness");
            members = [.. members, await joining];
            await members[Witness]("await role");
            await members[1 - leader]("stop");
            await members[leader]("put with-the-witness");
            members[1 - leader] = await Start(1 - leader, isReleased: !isLeaderReleased);
            await members[1]($"get {Secret}");
            if (isBridgeRelease)
            {
                await members[1]("expect named");
                await members[Witness]("stop");
                Assert.True(HasSecret());
                members[Witness] = await Start(Witness, isReleased: false);
            }
            await members[1]("expect complete");
            await members[Witness]("stop");
            Assert.False(HasSecret());
        }
        finally
        {
            await Task.WhenAll(members.Select(member => member("stop")));
        }

        bool HasSecret() => Directory.EnumerateFiles(Path.Combine(folder.Path, $"{Witness}"), "*", SearchOption.AllDirectories)
            .Any(static path => File.ReadAllBytes(path).AsSpan().IndexOf(System.Text.Encoding.ASCII.GetBytes(Secret)) >= 0);
    }

    // Uses the released API only, so that it runs with the libraries of the release too.
    private static class Replica
    {
        public static async Task<Member> StartAsync(string directory, int member, IPEndPoint[] addresses)
        {
            KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
            {
                DataDirectory = Path.Combine(directory, $"{member}"),
                NodeId = new NodeId(member + 1),
                Listen = addresses[member],
                Members = addresses.Take(member == Witness ? 0 : 2).Index().ToDictionary(one => new NodeId(one.Index + 1), one => (EndPoint)one.Item),
                JoinsExisting = member == Witness,
                RequestTimeout = TimeSpan.FromMinutes(1),
            });
            return command => command.Split(' ') switch
            {
                ["put", var key] => store.PutAsync(key, key).AsTask(),
                ["get", var key] => ExpectAsync(store, key),
                ["add", _] => store.Members.ChangeAsync(MembershipChange.AddWitness(new NodeId(Witness + 1), addresses[Witness])),
                ["erase"] => store.EraseAsync(),
                ["follow"] => FollowAsync(store),
                ["hold"] => HoldAsync(store),
                ["expect", "named"] => ExpectErasureAsync(store, "upgrade this witness"),
                ["expect", _] => ExpectErasureAsync(store, " is complete"),
                ["await", _] => Until.True(
                    () => store.Status.NotReadyReason?.Contains("is a witness", StringComparison.Ordinal) == true, "the witness knows its role"),
                _ => store.DisposeAsync().AsTask(),
            };
        }

        private static async Task FollowAsync(KeyValueStore store)
        {
            await store.GetAsync("a leader exists");
            if (store.Status.Role == Role.Leader)
                await store.TransferLeadershipAsync();
        }

        private static async Task HoldAsync(KeyValueStore store)
        {
            TimeSpan timeToLive = TimeSpan.FromSeconds(5);
            await using LockHandle held = await store.Locks.AcquireAsync("lock", new LockOptions { TimeToLive = timeToLive });
            long unrenewed = (await store.Leases.GrantAsync(timeToLive)).Id;
            await Until.True(async () => await store.Leases.GetAsync(unrenewed) is null, "a time to live has passed");
            Assert.True(held.IsHeld);
            await store.DeleteAsync(KeyRange.Prefix("lock/"));
            await Until.True(() => held.Lost.IsCancellationRequested, "the holder is notified");
        }

        private static Task ExpectErasureAsync(KeyValueStore store, string text) => Until.True(
            async () => (await store.GetErasureStatusAsync()).ToString().Contains(text, StringComparison.Ordinal), $"the status says '{text}'");

        private static async Task ExpectAsync(KeyValueStore store, string key) => Assert.Equal(key, (await store.GetAsync(key))?.ValueText);
    }
}
