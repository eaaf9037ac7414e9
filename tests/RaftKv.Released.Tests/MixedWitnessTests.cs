using System.Net;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Samples.Cluster.Processes;
using Member = System.Func<string, System.Threading.Tasks.Task>;

namespace RaftKv.Released.Tests;

/// <summary>Two full members and a witness. One full member runs an earlier release, so the cluster keeps that release's format.</summary>
public sealed class MixedWitnessTests
{
    private const int Witness = 2;

    // e8dde254 is the last release whose witnesses vote before they have caught up.
    [Theory, External]
    [InlineData("d5c63cea", false)]
    [InlineData("d5c63cea", true)]
    [InlineData("e8dde254", true)]
    [InlineData(null, true)]
    public async Task Each_full_member_serves_with_the_witness_while_the_other_is_stopped(string? commit, bool isWitnessReleased)
    {
        LibraryContext libraries = MixedObjectTests.Release(commit);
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
                ["await", _] => Until.True(
                    () => store.Status.NotReadyReason?.Contains("is a witness", StringComparison.Ordinal) == true, "the witness knows its role"),
                _ => store.DisposeAsync().AsTask(),
            };
        }

        private static async Task ExpectAsync(KeyValueStore store, string key) => Assert.Equal(key, (await store.GetAsync(key))?.ValueText);
    }
}
