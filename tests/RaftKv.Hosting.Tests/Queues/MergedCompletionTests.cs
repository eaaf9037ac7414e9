using System.Diagnostics;
using RaftKv.Coordination;
using RaftKv.Hosting.Queues;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Source: docs/internals/queues.md, "Completing".</summary>
public sealed class MergedCompletionTests
{
    private const int Items = 40;

    private readonly List<QueueDelivery<int>> _deliveries = [];

    [Theory]
    [InlineData(1)]
    [InlineData(8)]
    public void A_round_of_items_costs_one_commit(int handlers) => SimulatedMember.Run(3, null, async member =>
    {
        await DrainAsync(member, member.Stores.First(store => store != member.Store), handlers);

        // A claim's fencing token is its revision, so no other write lies between two claims.
        long[] claimRevisions = [.. _deliveries.Skip(3 * handlers).Select(static delivery => delivery.FencingToken).Distinct()];
        Assert.InRange(claimRevisions.Length, (Items / handlers) - 3, (Items / handlers) - 2);
        Assert.Equal(claimRevisions.Length - 1, claimRevisions[^1] - claimRevisions[0]);
        AssertEachRanOnce();
    });

    [Theory]
    [InlineData("decorator")]
    [InlineData("write")]
    [InlineData("condition")]
    public void A_completion_that_is_not_plain_goes_alone(string kind) => SimulatedMember.Run(async member =>
    {
        ScriptedQueueClient client = new(member.Store);

        await DrainAsync(member, kind == "decorator" ? IsolatedDecorator.Around(new PassThrough(client)) : client, handlers: 2, delivery =>
        {
            if (kind != "decorator")
            {
                delivery.CommitOnCompletion(
                    kind == "write" ? Transaction.Always(Operation.Put("done", "")) : Transaction.When(Compare.Version("done").Equal(0)));
            }
            return Task.CompletedTask;
        });

        Assert.Equal(0, client.MergedCount);
        AssertEachRanOnce();
    });

    [Theory]
    [InlineData(1, "expired lease")]
    [InlineData(4, "expired lease")]
    [InlineData(1, "no space")]
    [InlineData(4, "no space")]
    [InlineData(1, "lost response")]
    [InlineData(4, "lost response")]
    [InlineData(1, "pause")]
    [InlineData(4, "pause")]
    public void A_fault_of_the_claim_does_not_fail_a_completion(int handlers, string fault) => SimulatedMember.Run(async member =>
    {
        ScriptedQueueClient client = new(member.Store);
        client.OnFirstMerged = async merged =>
        {
            if (fault == "no space")
                throw new RaftKvException("Full.", WriteOutcome.NotApplied) { Error = RaftKvError.NoSpace };
            if (fault == "expired lease")
                await member.Store.Leases.RevokeAsync(ScriptedQueueClient.ClaimsOf(merged).First().Lease);
            if (fault == "pause")
                await member.Store.Queues.PauseAsync(Name);
            TransactionResult result = await member.Store.TransactAsync(merged);
            await member.Store.Queues.ResumeAsync(Name);
            return fault == "lost response" ? throw new RaftKvException("Too large.", WriteOutcome.Applied) : result;
        };

        LineLogger log = await DrainAsync(member, client, handlers);

        AssertEachRanOnce();
        Assert.True(client.MergedCount > 1);
        Assert.DoesNotContain(log.Lines, static line => line.Contains("attempt", StringComparison.OrdinalIgnoreCase));
    });

    [Theory]
    [InlineData(1, false)]
    [InlineData(1, true)]
    [InlineData(4, false)]
    [InlineData(4, true)]
    public void An_unknown_outcome_costs_no_item_an_attempt(int handlers, bool isApplied) => SimulatedMember.Run(async member =>
    {
        ScriptedQueueClient client = new(member.Store);
        client.OnFirstMerged = async merged =>
        {
            await member.Store.TransactAsync(isApplied ? merged : Transaction.Always());
            throw new RaftKvException("No response.", WriteOutcome.Unknown) { Error = RaftKvError.Timeout };
        };

        await DrainAsync(member, client, handlers);

        AssertEachRanOnce();
    });

    [Theory]
    [InlineData(1, false)]
    [InlineData(4, false)]
    [InlineData(4, true)]
    public void A_lost_claim_fails_only_its_own_completion(int handlers, bool losesResponse) => SimulatedMember.Run(async member =>
    {
        string lostId = "";
        ScriptedQueueClient client = new(member.Store);
        client.OnFirstMerged = async merged =>
        {
            await member.Store.Queues.RetryNowAsync(Name, lostId = ScriptedQueueClient.CompletedIdsOf(merged).First());
            TransactionResult result = await member.Store.TransactAsync(merged);
            return losesResponse ? throw new RaftKvException("Too large.", WriteOutcome.Applied) : result;
        };

        LineLogger log = await DrainAsync(member, client, handlers);

        Assert.Equal($"Attempt 1 of item {lostId} of the queue {Name} was canceled", Assert.Single(log.Lines));
        if (handlers == 1)
            Assert.Equal(_deliveries.OrderBy(static delivery => delivery.Id, StringComparer.Ordinal), _deliveries);
        _deliveries.Remove(_deliveries.First(delivery => delivery.Id == lostId));
        AssertEachRanOnce();
    });

    [Fact]
    public void An_error_about_limits_ends_merging_and_keeps_the_batch_size() => SimulatedMember.Run(async member =>
    {
        ScriptedQueueClient client = new(member.Store)
        {
            OnFirstMerged = static _ => throw new InvalidRequestException(RequestError.TooManyOperations, "Too many."),
        };

        LineLogger log = await DrainAsync(member, client, handlers: 32, items: 320);

        Assert.Equal(1, client.MergedCount);
        Assert.Contains(client.Sent.SkipWhile(static sent => sent.Completions * sent.Claims == 0).Skip(1), static sent => sent.Claims > 16);
        Assert.Empty(log.Lines);
        AssertEachRanOnce(320);
    });

    [Fact]
    public void A_completion_goes_alone_if_no_claim_leaves_in_time() => SimulatedMember.Run(async member =>
    {
        TaskCompletionSource mayGrant = new();
        ScriptedQueueClient client = new(member.Store);
        Task drain = DrainAsync(member, client, handlers: 1, _ => Task.FromResult(client.Before = HoldGrants));
        await member.UntilAsync(() => _deliveries.Count > 0, "an item is delivered");

        await member.DelayAsync(3000);

        Assert.Equal([(0, 1, false), (1, 0, false)], client.Sent);
        mayGrant.SetResult();
        await drain;
        AssertEachRanOnce();

        Task HoldGrants(string call) => call == "Grant" ? mayGrant.Task : Task.CompletedTask;
    });

    [Fact]
    public void A_completion_goes_alone_while_writes_wait_for_admission() => SimulatedMember.Run(async member =>
    {
        ScriptedQueueClient client = new(member.Store);
        List<Task> flood = [];

        await DrainAsync(member, client, handlers: 1, delivery =>
        {
            while (_deliveries.Count == 10 && !client.WriteQueues.HasWaitingWrites && flood.Count < 5000)
                flood.Add(member.Store.PutAsync("flood"u8.ToArray(), new byte[8000]).AsTask());
            return Task.CompletedTask;
        });

        await Task.WhenAll(flood);
        Assert.Equal((1, 0, true), client.Sent.First(static sent => sent.IsOverloaded));
    });

    [Fact]
    public void An_item_that_a_page_has_before_a_hanging_watch_runs_once() => SimulatedMember.Run(async member =>
    {
        TaskCompletionSource nextBatch = new();
        ScriptedQueueClient client = new(member.Store);
        // The consumer would read items that were prepared together all at once.
        for (int value = 0; value < Items; value++)
            await EnqueueAsync(member.Store, [value]);

        LineLogger log = await DrainAsync(member, client, handlers: 1, items: 0, handle: async delivery =>
        {
            // The watch hangs from the enqueue of a late item, which the handler then finds by reading the queue again.
            if (_deliveries.Count == 1)
            {
                await member.SettleAsync();
                client.BeforeWatchBatch = () => nextBatch.Task;
                await EnqueueAsync(member.Store, [Items]);
                await member.SettleAsync();
            }
            else if (delivery.Value == Items)
            {
                Interlocked.Exchange(ref nextBatch, new()).SetResult();
            }
        });

        Assert.Empty(log.Lines);
        AssertEachRanOnce(Items + 1);
    });

    [Fact]
    public void A_trace_shows_each_completion() => SimulatedMember.Run(async member =>
    {
        int thread = Environment.CurrentManagedThreadId;
        List<Activity> spans = [];
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == "RaftKv.Node",
            Sample = (ref _) => Environment.CurrentManagedThreadId == thread ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
            ActivityStopped = span => (Environment.CurrentManagedThreadId == thread ? spans : null)?.Add(span),
        };
        ActivitySource.AddActivityListener(listener);

        await DrainAsync(member, member.Store, handlers: 1);

        string[] completions = [.. spans.Where(static span => span.Parent?.DisplayName == $"process {Name}").Select(static span => span.DisplayName)];
        Assert.Equal(Items, completions.Length);
        Assert.Equal([$"settle {Name}", "raftkv.propose"], completions[^2..]);
    });

    [Long, Slow]
    [Theory]
    [InlineData(1)]
    [InlineData(4)]
    public void Across_200_graceful_stops_each_item_runs_once_as_its_first_attempt(int handlers) => SimulatedMember.Run(3, null, async member =>
    {
        int enqueued = 0;
        for (int stop = 0; stop < 200; stop++)
        {
            for (; enqueued < _deliveries.Count + Items; enqueued += Items)
                await EnqueueAsync(member.Store, Enumerable.Range(enqueued, Items));
            using CancellationTokenSource stopping = new();
            Action beginStop = stopping.Cancel;
            int deliveriesUntilStop = _deliveries.Count + 2 + (stop % 7);
            int sentBeforeStop = 0;
            ScriptedQueueClient client = new(member.Stores[stop % 3]);
            QueueWorker<int> worker = new(client, Name, TypeOf<int>(), new() { ConcurrencyMax = handlers }, HandleAsync, new LineLogger());

            await worker.RunAsync(stopping.Token, CancellationToken.None);

            Assert.DoesNotContain(client.Sent.Skip(sentBeforeStop), static sent => sent.Claims > 0);

            Task HandleAsync(QueueDelivery<int> delivery, CancellationToken token)
            {
                _deliveries.Add(delivery);
                if (_deliveries.Count == deliveriesUntilStop)
                    member.Cluster.Events.ScheduleAfter(stop * 15, (() => sentBeforeStop = client.Sent.Count) + beginStop);
                return delivery.Value % 11 == 0 ? member.DelayAsync(1500) : Task.CompletedTask;
            }
        }
        await DrainAsync(member, member.Store, handlers, items: 0);

        AssertEachRanOnce(enqueued);
    });

    private async Task<LineLogger> DrainAsync(
        SimulatedMember member, IKeyValueStore store, int handlers, Func<QueueDelivery<int>, Task>? handle = null, int items = Items)
    {
        await EnqueueAsync(member.Store, Enumerable.Range(0, items));
        LineLogger log = Start<int>(store, new() { ConcurrencyMax = handlers }, delivery =>
        {
            _deliveries.Add(delivery);
            return handle?.Invoke(delivery) ?? Task.CompletedTask;
        });
        await UntilDrainedAsync(member);
        return log;
    }

    private void AssertEachRanOnce(int items = Items) => Assert.Equal(
        Enumerable.Range(0, items).Select(static value => (value, 1)), _deliveries.Select(static one => (one.Value, one.Attempt)).Order());
}
