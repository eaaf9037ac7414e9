using System.Diagnostics.CodeAnalysis;
using System.Runtime.CompilerServices;
using RaftKv.Watch;

namespace RaftKv;

/// <summary>Keeps an immutable copy of a range up to date: reads it at one revision, watches it, and begins anew when the history is gone.</summary>
/// <param name="store">The store.</param>
/// <param name="range">The keys.</param>
/// <param name="apply">Makes the next copy of the last one, or of none; of keys with their pairs, null for a deleted one; and of a revision.</param>
/// <param name="time">The clock for pauses.</param>
/// <param name="owner">What is said to be closed.</param>
[SuppressMessage("Design", "CA1001", Justification = "Without a timer its source holds nothing.")]
internal sealed class RangeFollower<TCopy>(
    IKeyValueStore store, KeyRange range, Func<TCopy?, IEnumerable<(string Key, KeyValue? Pair)>, long, TCopy> apply, TimeProvider time, string owner)
    where TCopy : class
{
    private static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    private readonly CancellationTokenSource _stopping = new();
    private TaskCompletionSource _changed = NewSignal();
    private TCopy? _present;
    private long _revision;
    private Exception? _ended;
    private Exception? _failure;

    public TCopy Present => Volatile.Read(ref _present)!;

    /// <summary>Why it follows no more; null while it does.</summary>
    public Exception? Ended => Volatile.Read(ref _ended);

    /// <summary>The same, but null if its owner has stopped it.</summary>
    public Exception? Failure => Volatile.Read(ref _failure);

    /// <summary>Completes when it follows no more.</summary>
    public Task Completion { get; private set; } = Task.CompletedTask;

    /// <summary>Reads the range, and begins to follow it.</summary>
    public async Task StartAsync(CancellationToken cancellationToken)
    {
        await ReadAsync(cancellationToken).ConfigureAwait(false);
        Completion = RunAsync();
    }

    /// <summary>Delivers the present copy, then each newer one; the newest one if several followed each other quickly.</summary>
    public async IAsyncEnumerable<TCopy> FollowAsync([EnumeratorCancellation] CancellationToken cancellationToken)
    {
        TCopy? last = null;
        while (true)
        {
            Task changed = Volatile.Read(ref _changed).Task;
            if (Present is var next && next != last)
                yield return last = next;
            else if (Ended is { } ended)
                throw ended;
            else
                await changed.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }

    public async ValueTask StopAsync()
    {
        await _stopping.CancelAsync().ConfigureAwait(false);
        await Completion.ConfigureAwait(false);
    }

    private static TaskCompletionSource NewSignal() => new(TaskCreationOptions.RunContinuationsAsynchronously);

    private async Task ReadAsync(CancellationToken cancellationToken)
    {
        while (true)
        {
            long revision = (await store.RangeAsync(range, new RangeOptions { CountOnly = true }, cancellationToken).ConfigureAwait(false)).Revision;
            List<(string, KeyValue?)> pairs = [];
            try
            {
                RangeOptions then = new() { Revision = revision };
                await foreach (KeyValue pair in store.EnumerateAsync(range, then, cancellationToken).ConfigureAwait(false))
                    pairs.Add((pair.KeyText, pair));
                Show(null, pairs, revision);
                return;
            }
            catch (CompactedException)
            {
                // While it was read: begin anew.
            }
        }
    }

    private async Task RunAsync()
    {
        for (bool isCutOff = false; ;)
        {
            try
            {
                if (isCutOff)
                    await ReadAsync(_stopping.Token).ConfigureAwait(false);
                isCutOff = false;
                WatchOptions watch = new() { FromRevision = _revision + 1, ReportsProgress = true };
                await foreach (WatchBatch batch in store.WatchAsync(range, watch, _stopping.Token).ConfigureAwait(false))
                    Show(Present, batch.Events.Select(Change), batch.Revision);
            }
            catch (CompactedException)
            {
                // The watch was interrupted for so long that its history is gone.
                isCutOff = true;
            }
            catch (RaftKvException failed) when (PassingErrors.Contains(failed.Error) && !_stopping.IsCancellationRequested)
            {
                await Task.Delay(Pause, time, _stopping.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            catch (Exception ended)
            {
                Volatile.Write(ref _failure, _stopping.IsCancellationRequested ? null : ended);
                Volatile.Write(ref _ended, _failure ?? new ObjectDisposedException(owner));
                Signal();
                return;
            }
        }
    }

    private static (string, KeyValue?) Change(WatchEvent change) => (System.Text.Encoding.UTF8.GetString(change.Key.Span), change.Current);

    private void Show(TCopy? before, IEnumerable<(string, KeyValue?)> changes, long revision)
    {
        Volatile.Write(ref _present, apply(before, changes, revision));
        _revision = revision;
        Signal();
    }

    private void Signal() => Interlocked.Exchange(ref _changed, NewSignal()).SetResult();
}
