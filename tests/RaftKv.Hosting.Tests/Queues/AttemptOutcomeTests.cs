using System.Diagnostics;
using RaftKv.Coordination;
using RaftKv.Hosting.Queues;
using RaftKv.Housekeeping;
using RaftKv.Testing.World;
using RaftKv.Transactions;
using static RaftKv.Hosting.Tests.Queues.QueueReplicas;

namespace RaftKv.Hosting.Tests.Queues;

/// <summary>Source: docs/using/queues.md, "Which endings count as an attempt". In virtual time.</summary>
public sealed class AttemptOutcomeTests
{
    [Theory]
    [InlineData(false)]
    [InlineData(true, Traits = ["Category", "Long"])]
    public void A_full_store_costs_no_attempt_and_does_not_repeat_the_handlers(bool wrapsError) => SimulatedMember.Run(async member =>
    {
        List<int> attempts = [];
        await EnqueueAsync(member.Store, Enumerable.Range(0, 100));
        await member.Store.Alarms.RaiseAsync(AlarmKind.NoSpace);
        LineLogger log = Start<int>(member.Store, new() { AttemptsMax = 5 }, async item =>
        {
            attempts.Add(item.Attempt);
            try
            {
                await member.Store.Counters.AddAsync("count");
            }
            catch (RaftKvException failure) when (wrapsError)
            {
                throw new IOException("Not counted.", failure);
            }
        });

        await PassAsync(member, seconds: 25);
        Assert.Contains("quota", Assert.Single(log.Lines), StringComparison.Ordinal);
        await member.Store.Alarms.EndAsync(AlarmKind.NoSpace);
        await UntilDrainedAsync(member);

        Assert.Equal(100, await member.Store.Counters.GetAsync("count"));
        // Each of the four slots has run into the error once.
        Assert.Equal(Enumerable.Repeat(1, 104), attempts);
    });

    [Theory, Long]
    [InlineData(null, 12)]
    [InlineData(1, 12)]
    [InlineData(1, 40)]
    public void All_handlers_work_again_soon_after_a_lost_quorum(int? attemptsMax, int seconds) => SimulatedMember.Run(3, null, async member =>
    {
        (int running, HashSet<int> attempts) = (0, []);
        await EnqueueAsync(member.Store, Enumerable.Range(0, 96));
        foreach (KeyValueStore store in member.Stores)
        {
            Start<int>(store, new() { ConcurrencyMax = 16, AttemptsMax = attemptsMax }, async item =>
            {
                attempts.Add(item.Attempt);
                running++;
                await PassAsync(member, seconds: 5);
                running--;
            });
        }
        await member.UntilAsync(() => running == 48, "all handlers work");

        foreach (SimulatedNode node in member.Cluster.Nodes)
            member.Cluster.Network.Isolate(node.Id, member.Cluster.Nodes.Where(other => other != node).Select(static other => other.Id));
        await PassAsync(member, seconds);
        member.Cluster.Heal();
        long healedAt = member.Cluster.NowMicros;
        await member.UntilAsync(() => running == 48, "all handlers work again");
        await UntilDrainedAsync(member);

        Assert.InRange(member.Cluster.NowMicros - healedAt, 0, 18_000_000);
        Assert.Equal((0, 1), ((await member.Store.Queues.GetStatusAsync(Name)).DeadLetters, Assert.Single(attempts)));
    });

    [Theory]
    [InlineData(15)]
    [InlineData(40, Traits = ["Category", "Long"])]
    public void A_replica_that_was_cut_off_takes_its_last_attempt_back(int seconds) => SimulatedMember.Run(async member =>
    {
        (InterposedMember cutOff, List<int> attempts) = (new(member.Store), []);
        await EnqueueAsync(member.Store, [1]);
        Start<int>(cutOff, new() { AttemptsMax = 1 }, HandleAsync);
        await member.UntilAsync(() => attempts.Count == 1, "the item is running");
        cutOff.Before = Interposed.NoLeader;
        Start<int>(member.Store, new() { AttemptsMax = 1 }, HandleAsync);

        await PassAsync(member, seconds);
        Assert.Equal(seconds > 30 ? 1 : 0, (await member.Store.Queues.GetStatusAsync(Name)).DeadLetters);
        cutOff.Before = static _ => Task.CompletedTask;
        await member.UntilAsync(async () => await member.Store.CountAsync(KeyRange.Prefix($"{Name}/items/")) == 0, "the item is completed");

        Assert.Equal([1, 1], attempts);

        Task HandleAsync(QueueDelivery<int> item)
        {
            attempts.Add(item.Attempt);
            return member.SettleAsync();
        }
    });

    [Fact]
    public void A_claim_with_an_unknown_outcome_costs_no_attempt() => SimulatedMember.Run(async member =>
    {
        (InterposedMember store, List<int> attempts) = (new(member.Store), []);
        store.After = async call =>
        {
            if (call != "Transact" || await member.Store.CountAsync(KeyRange.Prefix($"{Name}/taken/")) == 0)
                return;
            store.After = static _ => Task.CompletedTask;
            throw new RaftKvException("No response.", WriteOutcome.Unknown) { Error = RaftKvError.Timeout };
        };
        await EnqueueAsync(member.Store, [1]);

        Start<int>(store, new() { AttemptsMax = 1 }, item => Task.FromResult(Add(attempts, item.Attempt)));
        await PassAsync(member, seconds: 3);

        Assert.Equal([1], attempts);
    });

    [Fact]
    public void A_timeout_that_only_one_item_keeps_getting_from_a_healthy_store_counts() => SimulatedMember.Run(async member =>
    {
        int runs = 0;
        await EnqueueAsync(member.Store, [1]);

        Start<int>(member.Store, new() { AttemptsMax = 1 }, _ =>
            throw new RaftKvException($"Run {++runs} has conflicted.", WriteOutcome.NotApplied) { Error = RaftKvError.Timeout });
        await UntilDrainedAsync(member);

        Assert.Equal("RaftKvException: Run 4 has conflicted.", (await member.Store.Queues.ListDeadLettersAsync(Name).SingleAsync()).Reason);
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void An_item_that_was_given_back_without_a_reason_is_not_suspected_of_a_crash(bool abandons) => SimulatedMember.Run(async member =>
    {
        List<(int, string?)> deliveries = [];
        await EnqueueAsync(member.Store, [1]);
        QueueItem item = (await member.Store.Queues.TakeAsync(Name))!;
        await (abandons ? item.AbandonAsync() : item.DisposeAsync());

        Start<int>(member.Store, new(), next => Task.FromResult(Add(deliveries, (next.Attempt, next.PreviousReason))));
        await member.SettleAsync();

        Assert.Equal([(2, null)], deliveries);
    });

    [Fact]
    public void The_stored_reason_has_the_root_cause_and_the_trace_ID() => SimulatedMember.Run(async member =>
    {
        const string Queue = "root-cause";
        using ActivityListener listener = new()
        {
            ShouldListenTo = static source => source.Name == "RaftKv.Node",
            Sample = static (ref span) => span.Name == $"process {Queue}" ? ActivitySamplingResult.AllData : ActivitySamplingResult.None,
        };
        ActivitySource.AddActivityListener(listener);
        ActivityTraceId? traceId = null;
        await member.Store.Queues.EnqueueAsync(Queue, "1"u8.ToArray());

        _ = new QueueWorker<int>(member.Store, Queue, TypeOf<int>(), new() { AttemptsMax = 1 }, (_, _) =>
        {
            traceId = Activity.Current?.TraceId;
            throw new InvalidOperationException(new string('x', 600), new IOException("See inner exception.", new TimeoutException("No route.")));
        }, new LineLogger()).RunAsync(default, default);
        await member.SettleAsync();

        Assert.EndsWith(
            $"x Root cause: TimeoutException: No route. Trace ID: {traceId}",
            (await member.Store.Queues.ListDeadLettersAsync(Queue).SingleAsync()).Reason, StringComparison.Ordinal);
    });

    [Theory]
    [InlineData("""{"hunter2": "text"}""")]
    [InlineData("""{"a": hunter2}""", Traits = ["Category", "Long"])]
    [InlineData("""{"a": thunter2}""")]
    public void The_value_of_an_unreadable_item_is_in_no_log_and_no_reason(string json) => SimulatedMember.Run(async member =>
    {
        LineLogger log = new() { IncludesExceptions = true };
        await member.Store.Queues.EnqueueAsync(Name, KeyRange.ToUtf8(json));

        QueueHandlerOptions options = new() { AttemptsMax = 2 };
        _ = new QueueWorker<Dictionary<string, int>>(
            member.Store, Name, TypeOf<Dictionary<string, int>>(), options, static (_, _) => Task.CompletedTask, log).RunAsync(default, default);
        await UntilDrainedAsync(member);

        string reason = (await member.Store.Queues.ListDeadLettersAsync(Name).SingleAsync()).Reason!;
        Assert.DoesNotMatch("hunter2|'h'", string.Join('\n', log.Lines.Append(reason)));
        Assert.Equal(2, log.Lines.Count(static line => line.Contains("JsonException: The item cannot be read as", StringComparison.Ordinal)));
    });

    [Fact, Long]
    public void A_conflict_repeats_the_function_of_a_completion_and_not_the_handler() => SimulatedMember.Run(3, null, async member =>
    {
        (int sends, int functionRuns) = (0, 0);
        await EnqueueAsync(member.Store, Enumerable.Range(0, 200));

        foreach (KeyValueStore store in member.Stores)
        {
            Start<int>(store, new() { ConcurrencyMax = 67, AttemptsMax = 1 }, item =>
            {
                sends++;
                item.CommitOnCompletion(Transaction.Always(Operation.Put($"sent/{item.Value}", "")));
                item.CommitOnCompletion(async transaction =>
                {
                    functionRuns++;
                    transaction.Put("total", await transaction.GetAsync("total", TypeOf<int>()) + 1, TypeOf<int>());
                });
                return Task.CompletedTask;
            });
        }
        await UntilDrainedAsync(member);

        Assert.Equal((200, "200"), (sends, (await member.Store.GetAsync("total"))?.ValueText));
        Assert.Equal(200, await member.Store.CountAsync(KeyRange.Prefix("sent/")));
        Assert.True(functionRuns > sends);
    });

    [Theory]
    [InlineData("reads", null)]
    [InlineData("throws", "FormatException")]
    [InlineData("has a false condition beside it", "InvalidOperationException")]
    public void A_completion_function_commits_with_the_item_or_fails_the_attempt(string kind, string? error) => SimulatedMember.Run(async member =>
    {
        await EnqueueAsync(member.Store, [1]);

        Start<int>(member.Store, new() { AttemptsMax = 1 }, item =>
        {
            item.CommitOnCompletion(Transaction.When(Compare.Version("missing").Equal(kind[0] == 'h' ? 1 : 0)).Then(Operation.Put("done", "")));
            item.CommitOnCompletion(transaction => kind == "throws" ? throw new FormatException() : transaction.GetAsync("other").AsTask());
            return Task.CompletedTask;
        });
        await UntilDrainedAsync(member);

        Assert.Equal(error, (await member.Store.Queues.ListDeadLettersAsync(Name).SingleOrDefaultAsync())?.Reason?.Split(':')[0]);
        Assert.Equal(error is null, await member.Store.GetAsync("done") is not null);
    });

    private static bool Add<T>(List<T> list, T value)
    {
        list.Add(value);
        return true;
    }
}
