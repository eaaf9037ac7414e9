using RaftKv.Coordination;
using RaftKv.Raft;
using static RaftKv.Tests.Coordination.PartitionFleet;

namespace RaftKv.Tests.Coordination;

/// <summary>Source: docs/using/partitions.md, "When partitions move".</summary>
public sealed class PartitionRemainderTests
{
    [Fact]
    public void Sets_with_one_partition_spread_over_the_replicas_and_move_only_to_one_that_joins_or_from_one_that_stops() =>
        SimulatedMember.Run(members: 3, leaseTime: null, async member =>
        {
            PartitionFleet[] sets = [.. Enumerable.Range(0, 120).Select(number => new PartitionFleet(member, $"set-{number}"))];
            List<Replica[]> replicas = [];
            foreach (KeyValueStore store in member.Stores)
            {
                int calls = CountCalls();
                replicas.Add([.. sets.Select(set => set.Start(store, 1))]);
                await member.SettleAsync();
                Assert.Equal(ShareOf(replicas[^1]), CountCalls() - calls);
            }

            Assert.All(replicas, replica => Assert.InRange(ShareOf(replica), 20, 60));
            int expectedCalls = CountCalls() + ShareOf(replicas[1]);
            Array.ForEach(replicas[1], static replica => _ = replica.StopAsync());
            await member.SettleAsync();
            Assert.Equal((sets.Length, expectedCalls), (replicas.Sum(ShareOf), CountCalls()));
            Array.ForEach(sets, static set => set.AssertNoOverlap());

            int CountCalls() => sets.Sum(static set => set.Calls.Count);

            int ShareOf(Replica[] replica) => sets.Zip(replica).Sum(static pair => pair.First.ShareOf(pair.Second));
        });

    // In an upgrade, only new replicas join. Otherwise both kinds do, as in a rollback.
    [Theory, InlineData(true), InlineData(false)]
    public void A_replica_of_release_0_11_gets_the_partitions_that_it_expects_and_an_upgrade_moves_none_between_others(bool isUpgrade)
    {
        for (int round = 0; round < 200; round++)
        {
            SplittableRandom random = new(Seeds.First + (ulong)round);
            int count = random.Range(1, 12);
            PartitionTable table = new(Keys, count);
            Dictionary<long, int> shares = [];
            for (int step = 1; step <= 20; step++)
            {
                bool joins = step <= 3 || table.Replicas.Length == 0 || random.Chance(0.5);
                if (joins)
                    Register(table, count, step, isOld: isUpgrade ? step <= 3 : random.Chance(0.5));
                else
                    table.Apply(table.Replicas[random.Next(table.Replicas.Length)].Registration.KeyText, null);

                List<PartitionAllotment> allotments = table.Allot(ownLeaseId: 0, []);
                AssertAgreesWithSeniority(table.Replicas, allotments, count);
                Dictionary<long, int> next = allotments.ToDictionary(static one => one.Replica.Registration.Lease, static one => one.Share);
                foreach (long lease in next.Keys.Intersect(shares.Keys).Where(_ => isUpgrade))
                    Assert.True(joins ? next[lease] <= shares[lease] : next[lease] >= shares[lease], $"Round {round}, step {step}");
                shares = next;
            }
        }
    }

    private static void Register(PartitionTable table, int count, long lease, bool isOld)
    {
        string key = isOld ? $"{Name}/partition-replicas/{lease:x}" : Keys.ReplicaKey(lease);
        table.Apply(key, new KeyValue
        {
            Key = KeyRange.ToUtf8(key), Value = KeyRange.ToUtf8($"{count} name"), Lease = lease,
            CreateRevision = lease, ModRevision = lease, Version = 1,
        });
    }

    // Release 0.11 deals out the free partitions in the order of seniority, and gives the remainder to the oldest replicas.
    private static void AssertAgreesWithSeniority(PartitionReplica[] oldestFirst, List<PartitionAllotment> allotments, int count)
    {
        int start = 0;
        foreach ((int rank, PartitionReplica replica) in oldestFirst.Index())
        {
            int share = (count / oldestFirst.Length) + (rank < count % oldestFirst.Length ? 1 : 0);
            if (!replica.RanksByHash)
                Assert.Equal(Enumerable.Range(start, share), allotments.Single(allotment => allotment.Replica == replica).Free);
            start += share;
        }
        Assert.Equal(Enumerable.Range(0, start), allotments.SelectMany(static allotment => allotment.Free));
    }
}
