using System.Diagnostics.CodeAnalysis;
using RaftKv.Node.Limits;
using RaftKv.Node.Telemetry;
using RaftKv.Node.Threads;
using RaftKv.Node.Transport;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Wal;

namespace RaftKv.Node.Workers;

/// <summary>
/// Writes the log of all groups on its own thread. Whatever has queued up while the last flush ran is written with the next one:
/// group commit without a timer. Promises leave from here, right after the flush that makes them true.
/// </summary>
/// <remarks>
/// The queue holds Readys, whose bytes the host's <see cref="EntryMemory"/> bounds, and of each group at most one release and one
/// installation of state. A write that fails ends the queue: nothing after it is ever acknowledged, and the host faults. A write for which
/// there was no room has changed nothing: it is made again until there is, and the cores see a disk that hangs.
/// </remarks>
[SuppressMessage("Design", "CA1001", Justification = "The cancellation source has neither a timer nor a handle to release.")]
internal sealed class DiskWorker
{
    // A write is cut here: it takes a copy of what it writes.
    private const long WriteBytesMax = 8 * 1024 * 1024;

    // A write that found no room is made again this often.
    private static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(0.5);

    private readonly ITransport _transport;
    private readonly NodeMetrics _metrics;
    private readonly SlowFlushWarning _slowFlushes;
    private readonly WorkQueue<LogJob> _jobs;
    private readonly WalBatch _batch = new();
    private readonly List<GroupLogSink> _touched = [];
    private readonly TimeProvider _time;
    private readonly Action<string?> _roomChanged;
    private readonly Executor _thread;
    private readonly CancellationTokenSource _stopping = new();
    private readonly Action _append;
    private readonly Action _lookForRoom;
    private volatile TaskCompletionSource _filled = new();

    // Owned by the loop.
    private bool _mustBegin;

    public DiskWorker(
        Executor thread,
        WriteAheadLog log,
        ITransport transport,
        NodeMetrics metrics,
        SlowFlushWarning slowFlushes,
        CatchUpPace pace,
        TimeProvider time,
        Action<string?> roomChanged,
        Action<Exception> failed)
    {
        (_thread, _time, _slowFlushes) = (thread, time, slowFlushes);
        _roomChanged = roomChanged;
        _append = () =>
        {
            slowFlushes.Begin();
            log.Append(_batch);
        };
        _lookForRoom = () => LookForRoom(log);
        Pace = pace;
        _metrics = metrics;
        _transport = transport;
        _jobs = new WorkQueue<LogJob>(thread, WriteAsync, failed);
    }

    /// <summary>How fast members that are behind are served.</summary>
    public CatchUpPace Pace { get; }

    /// <summary>How many jobs wait.</summary>
    public int Waiting => _jobs.Waiting;

    /// <summary>Whether a write waits for room on the disk.</summary>
    public bool IsFull => _filled.Task.IsCompleted;

    public Task StopAsync()
    {
        _stopping.Cancel();
        return _jobs.StopAsync();
    }

    /// <summary>Takes a Ready to write. The loop calls it, and <see cref="Begin"/> after it.</summary>
    public void Persist(GroupLogSink group, Ready ready) => _mustBegin |= _jobs.Enqueue(new LogJob(group, ready, null));

    /// <summary>
    /// Begins to write what <see cref="Persist"/> took. The loop calls it when it has sent what needs not wait for the disk: the woken thread
    /// may take the loop's processor, and then the others would get their entries only after the leader's own write.
    /// </summary>
    public void Begin()
    {
        if (!_mustBegin)
            return;
        _mustBegin = false;
        _jobs.Begin();
    }

    /// <summary>Does other work with a group's log, after all that was given before.</summary>
    public void Do(GroupLogSink group, Action work) => _jobs.Add(new LogJob(group, null, work));

    /// <summary>Looks for room for the segments to come, when there was none; see <see cref="WriteAheadLog.LookForRoom"/>.</summary>
    public void LookForRoom() => _jobs.Add(new LogJob(null!, null, _lookForRoom));

    /// <summary>Completes when everything given before is done, or never will be, or waits for room on the disk.</summary>
    /// <param name="group">Whose.</param>
    /// <param name="done">Completes when it is done, and only then.</param>
    public Task DrainAsync(GroupLogSink group, out Task done)
    {
        TaskCompletionSource drained = new();
        Do(group, drained.SetResult);
        done = drained.Task;
        return Task.WhenAny(done, _jobs.Ended, _filled.Task);
    }

    // Where not even that has room, whoever writes next says so and waits.
    private static void LookForRoom(WriteAheadLog log)
    {
        try
        {
            log.LookForRoom();
        }
        catch (StorageFullException)
        {
            return;
        }
    }

    private async ValueTask WriteAsync(List<LogJob> jobs)
    {
        long bytes = 0;
        foreach (LogJob job in jobs)
        {
            if (job.Ready is not { } ready)
                continue;
            if (job.Group.Take(ready))
                _touched.Add(job.Group);
            bytes += ready.Persist?.Bytes ?? 0;
            if (bytes < WriteBytesMax)
                continue;
            await WriteReadysAsync().InPlace();
            bytes = 0;
        }
        if (_touched.Count > 0)
            await WriteReadysAsync().InPlace();
        foreach (LogJob job in jobs)
        {
            if (job.Work is not null)
                await DoOnceThereIsRoomAsync(job.Work).InPlace();
        }
    }

    // Whatever finds no room has done nothing, so it can be done from the start again.
    private async ValueTask DoOnceThereIsRoomAsync(Action write)
    {
        while (true)
        {
            try
            {
                write();
                break;
            }
            catch (StorageFullException e) when (!_stopping.IsCancellationRequested)
            {
                if (_filled.TrySetResult())
                    _roomChanged(e.Message);
                await _thread.PauseAsync(RetryPause, _time, _stopping.Token).InPlace();
            }
        }
        if (!IsFull)
            return;
        _filled = new TaskCompletionSource();
        _roomChanged(null);
    }

    private async ValueTask WriteReadysAsync()
    {
        _batch.Clear();
        foreach (GroupLogSink group in _touched)
            group.Stage(_batch);
        long start = _metrics.Start();
        await DoOnceThereIsRoomAsync(_append).InPlace();
        if (!_batch.IsEmpty)
            await _thread.WaitForFlushAsync().InPlace();
        _slowFlushes.Flushed();
        _metrics.Written(_batch.Bytes, start);
        Pace.Wrote(_batch.Bytes);
        foreach (GroupLogSink group in _touched)
            group.SendPromises(_transport);
        _transport.Flush();
        foreach (GroupLogSink group in _touched)
            group.Written();
        _touched.Clear();
    }

    // A Ready to write, or other work that comes after the Readys given before it.
    private readonly record struct LogJob(GroupLogSink Group, Ready? Ready, Action? Work);
}
