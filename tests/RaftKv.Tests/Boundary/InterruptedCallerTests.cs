using RaftKv.Samples.Cluster.Processes;
using RaftKv.Transactions;

namespace RaftKv.Tests.Boundary;

/// <summary>Source: docs/guarantees.md, "Your code". A caller's thread may run the loop, and a contended lock throws its interrupt.</summary>
public sealed class InterruptedCallerTests
{
    [Fact]
    public async Task An_interrupt_of_a_caller_that_runs_the_loop_stays_pending_and_does_not_stop_the_member()
    {
        ContendedClock clock = new();
        // With an address and lease reads, the loop reads the clock for each request.
        await using KeyValueStore store = await KeyValueStore.OpenAsync(new()
        {
            Storage = new MemoryDirectory(),
            Listen = FreePorts.Pick(1)[0],
            RequestTimeout = Until.WaitLimit,
            LeaseReads = true,
            TimeProvider = clock,
        });

        bool isInterruptPending = await RunOnNewThreadAsync(() =>
        {
            clock.Caller = Thread.CurrentThread;
            bool wasInterrupted = false;
            // A call leaves the loop to another thread if that thread is running it.
            for (int attempt = 0; attempt < 10_000 && clock.Caller is not null; attempt++)
            {
                Task put = store.PutAsync("k", "").AsTask();
                wasInterrupted = TakeInterrupt();
                Assert.True(put.Wait(Until.WaitLimit));
            }
            return wasInterrupted;
        });

        Assert.True(isInterruptPending);
        await store.PutAsync("last", "");
    }

    [Long, Slow]
    [Fact]
    public async Task Under_constant_interrupts_exactly_the_successful_writes_are_applied_and_the_store_closes()
    {
        const int Callers = 16;
        const int Rounds = 200;
        KeyValueStore store = await KeyValueStore.OpenAsync(new() { Storage = new MemoryDirectory(), RequestTimeout = Until.WaitLimit });

        int[] writes = await Task.WhenAll(Enumerable.Range(0, Callers).Select(caller => RunOnNewThreadAsync(() =>
        {
            string key = $"k{caller}";
            int succeeded = 0;
            for (int round = 0; round < Rounds; round++)
            {
                succeeded += TryCallInterrupted(() => store.PutAsync(key, "")) ? 1 : 0;
                succeeded += TryCallInterrupted(() => store.TransactAsync(Transaction.Always(Operation.Put(key, "")))) ? 1 : 0;
                TryCallInterrupted(() => store.GetAsync(key));
                for (int read = 0; read < 20; read++)
                    TryCallInterrupted(() => store.RangeAsync(KeyRange.All, new RangeOptions { Serializable = true }));
            }
            return succeeded;
        })));

        for (int caller = 0; caller < Callers; caller++)
            Assert.Equal(writes[caller], (await store.GetAsync($"k{caller}"))!.Version);
        await store.DisposeAsync().AsTask().WaitAsync(Until.WaitLimit, TimeProvider.System);
    }

    // Returns false if the interrupt has ended the call, which a lock inside the runtime may do.
    private static bool TryCallInterrupted<T>(Func<ValueTask<T>> call)
    {
        try
        {
            Thread.CurrentThread.Interrupt();
            ValueTask<T> pending = call();
            TakeInterrupt();
            pending.AsTask().WaitAsync(Until.WaitLimit, TimeProvider.System).GetAwaiter().GetResult();
            return true;
        }
        catch (ThreadInterruptedException)
        {
            return false;
        }
    }

    private static bool TakeInterrupt()
    {
        using ManualResetEvent never = new(false);
        try
        {
            never.WaitOne(0);
            return false;
        }
        catch (ThreadInterruptedException)
        {
            return true;
        }
    }

    private static Task<T> RunOnNewThreadAsync<T>(Func<T> work) =>
        Task.Factory.StartNew(work, CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);

    // The first time that the caller runs the loop, which has a synchronization context, it is interrupted and must wait for a lock of each kind.
    private sealed class ContendedClock : TimeProvider
    {
        public Thread? Caller { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

        public override long GetTimestamp()
        {
            if (Thread.CurrentThread == Caller && SynchronizationContext.Current is not null)
            {
                Caller = null;
                WaitForLocksWhileInterrupted();
            }
            return base.GetTimestamp();
        }

        private static void WaitForLocksWhileInterrupted()
        {
            Lock gate = new();
            object monitor = new();
            Contend(gate.Enter, gate.Exit);
            Contend(() => Monitor.Enter(monitor), () => Monitor.Exit(monitor));
        }

        private static void Contend(Action enter, Action exit)
        {
            Thread waiter = Thread.CurrentThread;
            bool isHeld = false;
            bool hasEnded = false;
            new Thread(() =>
            {
                enter();
                Volatile.Write(ref isHeld, true);
                while ((waiter.ThreadState & ThreadState.WaitSleepJoin) == 0 && !Volatile.Read(ref hasEnded))
                    Thread.Yield();
                exit();
            })
            { IsBackground = true }.Start();
            while (!Volatile.Read(ref isHeld))
                Thread.Yield();
            waiter.Interrupt();
            try
            {
                enter();
                exit();
            }
            finally
            {
                Volatile.Write(ref hasEnded, true);
            }
        }
    }
}
