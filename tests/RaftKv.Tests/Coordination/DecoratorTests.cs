using System.Collections.Concurrent;
using System.Diagnostics;
using System.Reflection;
using RaftKv.Coordination;
using RaftKv.Node.Telemetry;
using RaftKv.Raft;
using RaftKv.Testing.Disk;

namespace RaftKv.Tests.Coordination;

/// <summary>Coordination over an <see cref="IKeyValueStoreDecorator"/> behaves as it does over the inner store.</summary>
public sealed class DecoratorTests
{
    [Fact]
    public async Task A_delay_in_a_queue_follows_the_clock_of_the_store_behind_two_decorators()
    {
        ManualTime time = new();
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new KeyValueStoreOptions
        {
            Storage = new SimulatedDisk(new SplittableRandom(1)).Root,
            RequestTimeout = OneMember.RequestTime,
            LeaseTimeProvider = time,
        });
        IKeyValueStore decorated = Recorder.Around(Recorder.Around(store));

        await decorated.Queues.EnqueueAsync("mail", "first"u8.ToArray(), TimeSpan.FromHours(1));
        time.Advance(TimeSpan.FromHours(2));

        Assert.NotNull(await decorated.Queues.TakeAsync("mail").AsTask().WaitAsync(OneMember.RequestTime));
        Assert.Same(time, Assert.IsType<ExceptionCatchingTimeProvider>(StoreContext.Of(decorated).CustomLeaseClock).InnerClock);
        Assert.Same(store.TimeProvider, StoreContext.Of(decorated).Clock);
    }

    [Fact]
    public async Task A_lock_is_released_through_the_decorator_and_the_member_reports_its_lease()
    {
        await using OneMember member = await OneMember.OpenAsync();
        IKeyValueStore decorated = Recorder.Around(member.Store);
        await using Hold direct = await member.Store.Locks.AcquireAsync("direct", LockTests.TenMinutes);
        Hold held = await decorated.Locks.AcquireAsync("decorated", LockTests.TenMinutes);

        Assert.Equal((await member.Store.Leases.ListAsync()).Order(), member.Store.Diagnostics.GetHeldLeaseIds!(10).Order());
        ((Recorder)decorated).Calls.Clear();
        await held.DisposeAsync();

        Assert.Contains(nameof(IKeyValueStore.TransactAsync), ((Recorder)decorated).Calls);
    }

    [Fact]
    public void What_a_decorator_adds_to_the_activity_of_a_background_call_ends_with_that_call() => SimulatedMember.Run(async member =>
    {
        List<Activity> parents = [];
        PassThrough decorated = new(member.Store);
        await using Hold held = await decorated.Locks.AcquireAsync("job");
        decorated.Before = (call, _) => parents.Add(Activity.Current!.AddEvent(new ActivityEvent(call)));

        await member.UntilAsync(() => parents.Count >= 5, "the lock is watched and renewed");

        decorated.Before = static (_, _) => { };
        Assert.All(parents, static parent => Assert.Equal((1, false), (parent.Events.Count(), parent.Recorded)));
    });

    [Fact]
    public Task A_background_activity_to_which_a_logger_has_added_is_not_used_again() => Task.Run(static () =>
    {
        TraceSuppressor.Suppress();
        Activity used = Activity.Current!.AddEvent(new ActivityEvent("logged"));

        TraceSuppressor.Suppress();

        Assert.NotSame(used, Activity.Current);
        Assert.True(TraceSuppressor.IsSuppressed);
    });

    [Fact]
    public void A_decorator_that_returns_itself_is_rejected()
    {
        IKeyValueStore decorated = Recorder.Around(null!);
        ((Recorder)decorated).Inner = decorated;

        Assert.Contains("InnerStore", Assert.Throws<InvalidOperationException>(() => decorated.Locks).Message, StringComparison.Ordinal);
    }

    /// <summary>A decorator that records the names of the calls that it passes on.</summary>
    public class Recorder : DispatchProxy
    {
        public IKeyValueStore? Inner { get; set; }

        public ConcurrentQueue<string> Calls { get; } = new();

        public static IKeyValueStore Around(IKeyValueStore inner)
        {
            IKeyValueStoreDecorator decorator = Create<IKeyValueStoreDecorator, Recorder>();
            ((Recorder)decorator).Inner = inner;
            return decorator;
        }

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (targetMethod!.DeclaringType == typeof(IKeyValueStoreDecorator))
                return Inner;
            Calls.Enqueue(targetMethod.Name);
            return targetMethod.Invoke(Inner, args);
        }
    }
}
