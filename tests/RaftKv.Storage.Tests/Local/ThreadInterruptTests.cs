using RaftKv.Storage.Disk;
using RaftKv.Storage.Local;
using RaftKv.Storage.Wal;
using static RaftKv.Storage.Tests.Local.LocalWorld;

namespace RaftKv.Storage.Tests.Local;

/// <summary><see cref="Thread.Interrupt"/> affects no other caller, hides no outcome, and is not lost.</summary>
/// <remarks>These tests use real files, because the simulated disk has a lock that an interrupt could hit.</remarks>
public sealed class ThreadInterruptTests
{
    private const int Writers = 4;
    private const int WritesPerWriter = 200;

    [Fact]
    public void An_interrupted_writer_finishes_and_only_a_commit_that_still_waits_is_withdrawn() => WithStore(store =>
    {
        Caller writer, waiter;
        using (store.Engine.BeginWrite())
        {
            writer = Caller.StartInterrupted(() => store.Put("writing", ""));
            waiter = new Caller(() => store.Put("waiting", ""));
            WaitUntil(() => store.Queue.WaitingCount == 1 || !writer.Thread.IsAlive);
            Assert.True(writer.Thread.IsAlive);
            waiter.Thread.Interrupt();
            Assert.IsType<ThreadInterruptedException>(waiter.Finish().Error);
        }

        Assert.Equal((null, true), writer.Finish());
        store.Put("later", "");
        Assert.Equal(["later", "writing"], Keys(store.List("")));
    });

    [Theory]
    [InlineData("check")]
    [InlineData("checkpoint")]
    [InlineData("dispose")]
    public void A_call_that_is_interrupted_while_it_waits_for_the_writer_finishes(string call) => WithStore(store =>
    {
        store.Put("key", "");
        Caller caller;
        using (store.Engine.BeginWrite())
        {
            caller = Caller.StartInterrupted(
                call switch { "check" => () => store.Check(), "checkpoint" => () => store.Engine.Checkpoint(), _ => store.Dispose });
        }

        Assert.Equal((null, true), caller.Finish());
    });

    [Fact, Long]
    public void Under_constant_interrupts_exactly_the_acknowledged_commits_are_applied() => WithStore(runsInline: false, test: store =>
    {
        InterruptWriters((writer, i) =>
        {
            string key = $"{writer}/{i}";
            byte[] value = Value(i, 1500);
            Exception? error = Record.Exception(() => store.Put(key, value));
            Assert.Null(error is ThreadInterruptedException ? null : error);
            Assert.Equal(error is null, store.Get(key) is { } entry && entry.Value.Span.SequenceEqual(value));
            if (error is not null)
                _ = store.CommitAsync(new LocalBatch().Put(key, value));
        });

        Assert.True(store.CommitAsync(new LocalBatch()).Wait(WaitLimit));
        Assert.Equal(1 + Writers * WritesPerWriter, store.Revision);
        Assert.Empty(store.Check().Defects);
    });

    [Fact, Long]
    public void Under_constant_interrupts_every_append_to_a_log_succeeds() => LocalStoreDirectoryTests.InTemporaryDirectory(path =>
    {
        using IStorageDirectory directory = OsDirectory.Open(path);
        using WriteAheadLog log = WriteAheadLog.Open(directory, new WalOptions { SegmentBytes = 64 << 10 });
        InterruptWriters((writer, i) =>
        {
            WalBatch batch = new();
            batch.AddEntry(writer, i + 1, 1, 0, Value(i));
            log.Append(batch);
            Assert.True(batch.IsDurable);
        });
    });

    private static void InterruptWriters(Action<int, int> write)
    {
        Caller[] callers = [.. Enumerable.Range(0, Writers).Select(writer => new Caller(() =>
        {
            for (int i = 0; i < WritesPerWriter; i++)
                write(writer, i);
        }))];
        WaitUntil(() =>
        {
            Array.ForEach(callers, caller => caller.Thread.Interrupt());
            Assert.All(callers.Where(caller => !caller.Thread.IsAlive), caller => Assert.Null(caller.Finish().Error));
            return !callers.Any(caller => caller.Thread.IsAlive);
        });
        Assert.All(callers, caller => Assert.Null(caller.Finish().Error));
    }

    // After a failure the store is not disposed, because that could hang.
    private static void WithStore(Action<LocalStore> test, bool runsInline = true) => LocalStoreDirectoryTests.InTemporaryDirectory(path =>
    {
        LocalStore store = LocalStore.OpenIn(OsDirectory.Open(path), Options(runsInline));
        test(store);
        store.Dispose();
    });

    private sealed class Caller
    {
        private Exception? _error;
        private bool _isInterruptPending;

        public Caller(Action call)
        {
            Thread = new Thread(() => Run(call)) { IsBackground = true };
            Thread.Start();
        }

        public Thread Thread { get; }

        /// <summary>Starts a call with a pending interrupt, and returns when the call has reached a wait.</summary>
        public static Caller StartInterrupted(Action call)
        {
            Caller caller = new(() =>
            {
                Thread.CurrentThread.Interrupt();
                call();
            });
            WaitUntil(() => (caller.Thread.ThreadState & (ThreadState.WaitSleepJoin | ThreadState.Stopped)) != 0);
            return caller;
        }

        public (Exception? Error, bool IsInterruptPending) Finish()
        {
            Assert.True(Thread.Join(WaitLimit));
            return (_error, _isInterruptPending);
        }

        private void Run(Action call)
        {
            _error = Record.Exception(call);
            using ManualResetEvent never = new(false);
            _isInterruptPending = Record.Exception(() => never.WaitOne(1)) is ThreadInterruptedException;
        }
    }
}
