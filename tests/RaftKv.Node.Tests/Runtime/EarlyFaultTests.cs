using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using RaftKv.Node.Tests.Support;
using RaftKv.Node.Transport;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>The threads and timers of a host run before its group has started.</summary>
public sealed class EarlyFaultTests
{
    [Fact]
    public async Task A_timer_that_fails_before_the_group_has_started_stops_the_node()
    {
        using TemporaryFolder directory = new();
        ITransport transport = DispatchProxy.Create<ITransport, IdleTransport>();
        SlowStart time = new(((IdleTransport)transport).Flushed.Task);
        RaftNodeOptions options = new()
        {
            DataDirectory = directory.Path,
            JoinsExisting = true,
            TimeProvider = time,
            OpenTransport = setup =>
            {
                using ITimer timer = setup.Time.CreateTimer(
                    static _ => throw new InvalidOperationException("The timer failed."), null, TimeSpan.FromSeconds(1), Timeout.InfiniteTimeSpan);
                time.Clock.Advance(TimeSpan.FromSeconds(1));
                return transport;
            },
        };

        await using RaftNode node = await RaftNode.StartAsync(options, _ => new ListMachine());

        await Until.True(() => node.Status.StopReason is not null, "the node has stopped");
        Assert.Contains("The timer failed.", node.Status.StopReason!.Message, StringComparison.Ordinal);
    }

    /// <summary>Does nothing, and reports when the loop has handled its first inputs.</summary>
    [SuppressMessage("Performance", "CA1852", Justification = "DispatchProxy derives from it.")]
    internal class IdleTransport : DispatchProxy
    {
        public TaskCompletionSource Flushed { get; } = new();

        protected override object? Invoke(MethodInfo? targetMethod, object?[]? args)
        {
            if (targetMethod?.Name == nameof(ITransport.Flush))
                Flushed.TrySetResult();
            return targetMethod?.Invoke(StandaloneTransport.Instance, args);
        }
    }

    // The host creates its periodic timer between the start of its loop and the start of the group.
    private sealed class SlowStart(Task loopHasRun) : TimeProvider
    {
        public ManualTime Clock { get; } = new();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Assert.True(period == Timeout.InfiniteTimeSpan || loopHasRun.Wait(Until.WaitLimit));
            return Clock.CreateTimer(callback, state, dueTime, period);
        }
    }
}
