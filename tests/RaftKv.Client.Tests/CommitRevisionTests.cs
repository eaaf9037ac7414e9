using System.Text.Json.Serialization;
using RaftKv.Client.Tests.Support;
using RaftKv.Coordination;

namespace RaftKv.Client.Tests;

/// <summary>The revisions that optimistic transactions and updates return, wherever the store is.</summary>
public sealed partial class CommitRevisionTests(Homes homes)
{
    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task Concurrent_commits_each_return_the_revision_of_their_own_value(Home home)
    {
        const string Key = "revisions/hot";
        IKeyValueStore store = await homes.OpenAsync(home);
        await using LockHandle held = await store.Locks.AcquireAsync("revisions/lock");

        CommitResult<int>[] commits = await Task.WhenAll(Enumerable.Range(0, 18).Select(caller => (caller % 3) switch
        {
            0 => store.UpdateWithRevisionAsync(Key, RevisionJson.Default.Int32, static old => old + 1).AsTask(),
            1 => store.TransactWithRevisionAsync(IncrementAsync).AsTask(),
            _ => held.TransactWithRevisionAsync(IncrementAsync).AsTask(),
        }));

        Assert.Equal(Enumerable.Range(1, 18), commits.Select(static commit => commit.Value).Order());
        foreach ((int value, long revision) in commits)
        {
            KeyValue written = (await store.GetAsync(Key, new ReadOptions { Revision = revision }))!;
            Assert.Equal((value, revision), (written.ValueAs(RevisionJson.Default.Int32), written.ModRevision));
        }

        static async Task<int> IncrementAsync(OptimisticTransaction transaction)
        {
            int value = await transaction.GetAsync(Key, RevisionJson.Default.Int32) + 1;
            transaction.Put(Key, value, RevisionJson.Default.Int32);
            return value;
        }
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_pair_that_a_transaction_reads_has_its_revision_and_a_change_of_it_conflicts(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        List<long> written = [(await store.PutAsync("etag/a", "1")).Revision];
        List<long> seen = [];

        long revision = await store.TransactWithRevisionAsync(async transaction =>
        {
            Assert.Null(await transaction.GetPairAsync("etag/absent"));
            seen.Add((await transaction.GetPairAsync("etag/a"))!.ModRevision);
            if (seen.Count == 1)
                written.Add((await store.PutAsync("etag/a", "1")).Revision);
            transaction.Put("etag/b", "mine");
            Assert.Equal(0, (await transaction.GetPairAsync("etag/b"))!.ModRevision);
        });

        Assert.Equal(written, seen);
        Assert.Equal(revision, (await store.GetAsync("etag/b"))!.ModRevision);
    }

    [Theory, MemberData(nameof(Homes.All), MemberType = typeof(Homes))]
    public async Task A_transaction_without_writes_returns_the_revision_of_its_snapshot(Home home)
    {
        IKeyValueStore store = await homes.OpenAsync(home);
        long before = (await store.PutAsync("snapshot/a", "old")).Revision;
        long after = 0;

        (string? value, long revision) = await store.TransactWithRevisionAsync(async transaction =>
        {
            string? read = await transaction.GetAsync("snapshot/a");
            after = (await store.PutAsync("snapshot/a", "new")).Revision;
            return read;
        });

        Assert.Equal("old", value);
        Assert.InRange(revision, before, after - 1);
    }

    [Fact]
    public async Task A_commit_whose_response_is_lost_is_reported_as_applied_instead_of_with_a_guessed_revision()
    {
        Interposed store = new(await homes.OpenAsync(Home.Embedded));
        await using LockHandle held = await store.Locks.AcquireAsync("lost/lock");
        store.After = static call => call == "Transact" ? throw new RaftKvException("Lost.", WriteOutcome.Applied) : Task.CompletedTask;

        RaftKvException[] errors =
        [
            await Assert.ThrowsAsync<RaftKvException>(async () => await store.TransactWithRevisionAsync(IncrementAsync)),
            await Assert.ThrowsAsync<RaftKvException>(async () => await held.TransactWithRevisionAsync(IncrementAsync)),
            await Assert.ThrowsAsync<RaftKvException>(
                async () => await store.UpdateWithRevisionAsync("lost/a", RevisionJson.Default.Int32, static old => old + 1)),
        ];

        Assert.All(errors, static error => Assert.Equal(WriteOutcome.Applied, error.Outcome));
        Assert.Equal(4, await store.UpdateAsync("lost/a", RevisionJson.Default.Int32, static old => old + 1));
        store.After = static _ => Task.CompletedTask;

        static async Task IncrementAsync(OptimisticTransaction transaction) =>
            transaction.Put("lost/a", await transaction.GetAsync("lost/a", RevisionJson.Default.Int32) + 1, RevisionJson.Default.Int32);
    }

    [JsonSerializable(typeof(int))]
    private sealed partial class RevisionJson : JsonSerializerContext;
}
