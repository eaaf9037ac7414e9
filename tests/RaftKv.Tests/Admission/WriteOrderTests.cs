using RaftKv.Coordination;
using RaftKv.Tests.Support;
using RaftKv.Transactions;

namespace RaftKv.Tests.Admission;

/// <summary>Source: docs/guarantees.md, "Order of concurrent writes".</summary>
public sealed class WriteOrderTests : IDisposable
{
    private static readonly KeyRange Documents = KeyRange.Prefix("doc/");

    private readonly AdmissionWorld _world = new();
    private readonly CancellationTokenSource _worker = new();

    public void Dispose() => _worker.Dispose();

    [Fact]
    public void A_worker_keeps_its_order_while_other_callers_give_up_during_a_stall()
    {
        _world.Await(_world.Store.DeleteAsync("nothing"));
        _world.Repeat(200, until: 3.5, number => _world.Track(_world.Store.PutAsync($"{number}", new byte[4000], _world.TokenCanceledAfter(1))));
        _world.Repeat(20, until: 3.52, ReplaceDocument);
        _world.Stall(from: 1, seconds: 1.5);
        _world.Run();

        Assert.Equal(70, CountDocuments());
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_worker_keeps_its_order_when_one_request_with_many_writes_is_aborted(bool usesNode)
    {
        _world.Await(_world.Store.DeleteAsync("nothing"));
        _world.SetFlushSeconds(0.05);
        CancellationToken aborted = _world.TokenCanceledAfter(0.04);
        for (int number = 0; number < 500; number++)
            Write(Operation.Put($"{number}", new string('x', 4000)), aborted);
        for (int number = 0; number < 100; number++)
        {
            Write(Operation.Delete(KeyRange.Prefix($"doc/{number}/")), _worker.Token);
            Write(Operation.Put($"doc/{number}/body", "text"), _worker.Token);
        }
        _world.Run();

        Assert.Equal(100, CountDocuments());

        void Write(Operation operation, CancellationToken token) => _ = usesNode
            ? _world.Track(_world.ProposeAsync(operation, token))
            : _world.Track(_world.Store.TransactAsync(Transaction.Always(operation), token));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_put_does_not_pass_a_deletion_after_a_restart_or_a_pause(bool pauses)
    {
        _world.Await(_world.Store.PutAsync("expiring", "", new PutOptions { TimeToLive = TimeSpan.FromHours(1) }));
        _world.Await(_world.Store.DeleteAsync("nothing"));
        _world.Node.Pause();
        _world.At(2, pauses ? _world.Node.Resume : _world.Restart);
        _world.Run();
        _world.Track(_world.Store.PutAsync("first", ""));
        for (int number = 0; number < 70; number++)
            ReplaceDocument(number);
        _world.Run();

        _world.AssertAllSucceeded();
        Assert.Equal(70, CountDocuments());
    }

    [Fact]
    public void An_unrelated_put_passes_held_writes_which_count_as_waiters()
    {
        for (int number = 0; number < 1500; number++)
            ReplaceDocument(number);
        ValueTask<PutResult> unrelated = _world.Store.PutAsync("unrelated", "");

        Assert.Equal(3000, _world.Store.WriteQueues.Reporter.WaitingCount);
        Assert.Equal(2, _world.Await(unrelated).Revision);
        _world.Run();
        Assert.Equal(1500, CountDocuments());
        Assert.Equal(0, _world.Store.WriteQueues.Reporter.WaitingCount);
    }

    [Fact]
    public void Canceling_a_held_write_does_not_free_later_writes_to_pass_an_earlier_one()
    {
        _world.Track(_world.Store.DeleteAsync(Documents));
        _world.Track(_world.Store.PutAsync("doc/1", "canceled", _worker.Token));
        _world.Track(_world.Store.PutAsync("doc/1", "kept"));
        _worker.Cancel();
        _world.Run();

        Assert.Equal(1, _world.Await(_world.Store.GetAsync("doc/1"))?.Version);
    }

    [Theory, InlineData(1), InlineData(2), InlineData(3)]
    public void A_command_that_is_canceled_while_its_batch_is_held_is_never_sent(int canceled)
    {
        _world.Await(_world.Store.PutAsync("expiring", "", new PutOptions { TimeToLive = TimeSpan.FromHours(1) }));
        _world.Track(_world.Object.ExecuteAsync(new CommandLog.Append(0)));
        _world.Run();
        _world.Node.Pause();
        _world.At(_world.Seconds + 2, _world.Node.Resume);
        _world.Run();
        _world.SetFlushSeconds(0.1);
        for (int number = 1; number <= 3; number++)
            _world.Track(_world.Object.ExecuteAsync(new CommandLog.Append(number), number == canceled ? _worker.Token : default));
        Assert.Equal(1, _world.Store.WriteQueues.Reporter.WaitingCount);
        _worker.Cancel();
        _world.Run();

        Assert.Equal(
            Enumerable.Range(0, 4).Where(number => number != canceled), _world.Await(_world.Object.QueryAsync(static log => log.Numbers.ToArray())));
    }

    [Fact]
    public void A_revocation_does_not_pass_a_held_transaction_that_depends_on_a_key_of_its_lease()
    {
        long lease = _world.Await(_world.Store.Leases.GrantAsync(TimeSpan.FromHours(1))).Id;
        _world.Await(_world.Store.PutAsync("owner", "", new PutOptions { Lease = lease }));
        _world.Track(_world.Store.TransactAsync(Transaction.When(Compare.Version("owner").Equal(1)).Then(Operation.Put("doc/1", ""))));
        _world.Track(_world.Store.Leases.RevokeAsync(lease));
        _world.Run();

        Assert.Equal(1, CountDocuments());
    }

    [Long]
    [Fact]
    public void In_a_lasting_flood_callers_that_give_up_are_served_and_a_worker_loses_nothing()
    {
        _world.Node.Conditions.LogBytesPerSecond = 500_000;
        byte[] value = new byte[10_000];
        new Random(1).NextBytes(value);
        List<AdmissionWorld.Call> flood = [];
        _world.Repeat(150, until: 14, number => flood.Add(_world.Track(_world.Store.PutAsync($"{number}", value, _world.TokenCanceledAfter(1)))));
        _world.Repeat(5, until: 14, ReplaceDocument);
        _world.Run();

        Assert.Equal(70, CountDocuments());
        Assert.InRange(flood.Count(static call => call is { HasSucceeded: true, StartedAt: >= 6 }) / (8 * 50.0), 0.8, 1.2);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_snapshot_and_the_disposal_of_a_store_follow_the_earlier_commands_of_an_object(bool disposes)
    {
        _world.Track(_world.Object.ExecuteAsync(new CommandLog.Append(0)));
        _world.Run();
        _world.SetFlushSeconds(0.02);
        for (int number = 1; number < 5000; number++)
            _world.Track(_world.Object.ExecuteAsync(new CommandLog.Append(number)));
        Task last = disposes ? _world.Store.DisposeAsync().AsTaskInPlace() : _world.Object.SnapshotAsync();
        _world.Cluster.RunUntil(() => last.IsCompleted);

        Assert.True(last.IsCompletedSuccessfully);
        _world.AssertAllSucceeded();
    }

    [Fact]
    public async Task Writes_that_are_held_after_a_start_are_sent_in_order_before_the_store_closes()
    {
        using TemporaryFolder directory = new();
        TimeSpan ample = TimeSpan.FromMinutes(2);
        KeyValueStoreOptions options = new() { DataDirectory = directory.Path, RequestTimeout = ample, StopTimeout = ample };
        List<Task> calls = [];
        await using (KeyValueStore store = await KeyValueStore.OpenAsync(options))
        {
            await store.Leases.GrantAsync(ample);
            for (int number = 0; number < 200; number++)
                calls.AddRange(store.DeleteAsync(KeyRange.Prefix($"doc/{number}/")).AsTask(), store.PutAsync($"doc/{number}/body", "").AsTask());
        }
        await Task.WhenAll(calls);

        await using KeyValueStore reopened = await KeyValueStore.OpenAsync(options);
        Assert.Equal(200, await reopened.CountAsync(Documents));
    }

    private void ReplaceDocument(int number)
    {
        _world.Track(_world.Store.DeleteAsync(KeyRange.Prefix($"doc/{number}/"), _worker.Token));
        _world.Track(_world.Store.PutAsync($"doc/{number}/body", "text", _worker.Token));
    }

    private long CountDocuments() => _world.Await(_world.Store.CountAsync(Documents));
}
