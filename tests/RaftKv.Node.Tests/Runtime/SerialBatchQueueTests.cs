using RaftKv.Node.Threads;

namespace RaftKv.Node.Tests.Runtime;

/// <summary>Source: <see cref="SerialBatchQueue{T}"/>: items are processed in order, by one thread at a time.</summary>
public sealed class SerialBatchQueueTests
{
    private readonly WorkerPool _pool = new("work queue test", 2);
    private readonly List<Exception> _failures = [];

    [Fact]
    public async Task Work_is_done_once_in_order_and_by_one_thread_at_a_time()
    {
        const int Producers = 4;
        const int Each = 5000;
        List<(int Producer, int Number)> done = [];
        int working = 0;
        SerialBatchQueue<(int Producer, int Number)> queue = new(_pool, items =>
        {
            Assert.Equal(1, Interlocked.Increment(ref working));
            done.AddRange(items);
            Interlocked.Decrement(ref working);
        }, _failures.Add);
        await Task.WhenAll(Enumerable.Range(0, Producers).Select(producer => Task.Run(() =>
        {
            for (int number = 0; number < Each; number++)
                queue.Add((producer, number));
        })));
        await queue.StopAsync();
        Assert.Empty(_failures);
        for (int producer = 0; producer < Producers; producer++)
            Assert.Equal(Enumerable.Range(0, Each), done.Where(item => item.Producer == producer).Select(item => item.Number));
        await _pool.StopAsync();
    }

    [Theory]
    [InlineData(1)]
    [InlineData(2)]
    public async Task RunHere_processes_a_single_item_inline_and_several_items_on_the_pool(int count)
    {
        List<Thread> workers = [];
        SerialBatchQueue<int> queue = new(_pool, items => workers.AddRange(items.Select(static _ => Thread.CurrentThread)), _failures.Add);
        Thread caller = Thread.CurrentThread;
        for (int item = 0; item < count; item++)
            queue.EnqueueWithoutScheduling(item);
        queue.RunInline();
        await queue.StopAsync();
        Assert.Equal(Enumerable.Repeat(count == 1, count), workers.Select(worker => worker == caller));
        await _pool.StopAsync();
    }

    [Fact]
    public async Task Stuck_work_delays_other_work_only_briefly()
    {
        using ManualResetEventSlim gate = new();
        SerialBatchQueue<int>[] stuck =
        [
            .. Enumerable.Range(0, 5).Select(
                _ => new SerialBatchQueue<int>(_pool, _ => gate.Wait(TestContext.Current.CancellationToken), _failures.Add)),
        ];
        foreach (SerialBatchQueue<int> queue in stuck)
            queue.Add(1);
        TaskCompletionSource done = new();
        SerialBatchQueue<int> other = new(_pool, _ => done.SetResult(), _failures.Add);
        other.Add(1);
        await Until.True(
            () =>
            {
                _pool.AddThreadIfBlocked();
                return done.Task.IsCompleted;
            },
            "the other work is done");
        await Until.True(() => stuck.All(queue => queue.QueueLength == 0), "each that is stuck has a thread");
        gate.Set();
        await Task.WhenAll(stuck.Select(queue => queue.StopAsync()));
        await _pool.StopAsync();
        Assert.Empty(_failures);
    }

    [Fact]
    public async Task Enqueued_items_run_only_after_the_queue_is_scheduled()
    {
        List<int> done = [];
        SerialBatchQueue<int> queue = new(_pool, done.AddRange, _failures.Add);
        Assert.True(queue.EnqueueWithoutScheduling(1));
        Assert.False(queue.EnqueueWithoutScheduling(2));
        queue.Add(3);
        queue.Add(4);
        Assert.Equal(4, queue.QueueLength);
        queue.Schedule();
        await queue.StopAsync();
        Assert.Equal([1, 2, 3, 4], done);
        Assert.False(queue.EnqueueWithoutScheduling(5));
        await _pool.StopAsync();
    }

    [Fact]
    public async Task A_pools_threads_sleep_and_are_woken_again_until_it_stops()
    {
        const int Rounds = 2000;
        using SemaphoreSlim done = new(0);
        SerialBatchQueue<int>[] queues =
            [.. Enumerable.Range(0, 3).Select(_ => new SerialBatchQueue<int>(_pool, _ => done.Release(), _failures.Add))];
        for (int round = 0; round < Rounds; round++)
        {
            foreach (SerialBatchQueue<int> queue in queues)
                queue.Add(round);
            for (int i = 0; i < queues.Length; i++)
                Assert.True(await done.WaitAsync(Until.WaitLimit, TestContext.Current.CancellationToken));
        }
        await Task.WhenAll(queues.Select(queue => queue.StopAsync()));
        await _pool.StopAsync();
        Assert.Empty(_failures);
    }

    [Fact]
    public async Task An_exception_ends_the_queue_permanently()
    {
        int done = 0;
        SerialBatchQueue<int> queue = new(_pool, items =>
        {
            done += items.Count;
            throw new IOException("The disk is gone.");
        }, _failures.Add);
        queue.Add(1);
        await queue.Completion;
        queue.Add(2);
        queue.Add(3);
        await queue.StopAsync();
        Assert.Equal(1, done);
        Assert.Equal("The disk is gone.", Assert.Single(_failures).Message);
        await _pool.StopAsync();
    }
}
