using System.Diagnostics.CodeAnalysis;
using RaftKv.Calls;
using RaftKv.Storage.Mvcc;

namespace RaftKv.Backups;

/// <summary>
/// One piece of work for the target, on a thread of its own. It rests about as long as it works, so that writers keep processors and disk. Once it
/// is cancelled it holds nothing of the store, even if its thread hangs in the target.
/// </summary>
[SuppressMessage("Design", "CA1001", Justification = "A thread that hangs in the target may use the token at any time.")]
internal sealed class BackupJob
{
    private static readonly TimeSpan Stretch = TimeSpan.FromMilliseconds(1);
    private static readonly TimeSpan RestMax = TimeSpan.FromMilliseconds(20);

    private readonly CancellationTokenSource _cancellation = new();
    private readonly Lock _lock = new();
    private readonly StoreReader _reader;
    private readonly TimeProvider _time;
    private readonly long _start;
    private (MvccStore Store, IDisposable View)? _held;
    private long _progressAt;

    public BackupJob(IBackupTarget target, StoreReader reader, TimeProvider time)
    {
        (_reader, _time, Place) = (reader, time, new BackupPlace(target, _cancellation.Token));
        _start = _progressAt = time.GetTimestamp();
    }

    public BackupPlace Place { get; }

    public bool IsCancelled => _cancellation.IsCancellationRequested;

    public TimeSpan Elapsed => _time.GetElapsedTime(_start);

    /// <summary>How long it has made no progress.</summary>
    public TimeSpan Stalled => _time.GetElapsedTime(Volatile.Read(ref _progressAt));

    /// <summary>Opens a view of the store, whose pages are not used again until <see cref="Release"/>.</summary>
    public T Hold<T>(Func<MvccStore, T> open)
        where T : IDisposable => _reader.Use(store =>
    {
        lock (_lock)
        {
            _cancellation.Token.ThrowIfCancellationRequested();
            _held?.View.Dispose();
            T view = open(store);
            _held = (store, view);
            return view;
        }
    });

    /// <summary>Reads from that view. Between two reads the store may be replaced or closed.</summary>
    public T Read<T>(Func<T> read) => _reader.Use(store =>
    {
        lock (_lock)
        {
            return _held?.Store == store ? read() : throw new OperationCanceledException("The backup was given up.");
        }
    });

    public void Release()
    {
        lock (_lock)
        {
            _held?.View.Dispose();
            _held = null;
        }
    }

    public void Cancel()
    {
        try
        {
            _cancellation.Cancel();
        }
        finally
        {
            Release();
        }
    }

    /// <summary>Notes progress, and rests if it is time to.</summary>
    public void Step()
    {
        TimeSpan worked = Stalled;
        if (worked >= Stretch)
        {
            _cancellation.Token.WaitHandle.WaitOne(worked < RestMax ? worked : RestMax);
            Volatile.Write(ref _progressAt, _time.GetTimestamp());
        }
        _cancellation.Token.ThrowIfCancellationRequested();
    }

    /// <summary>Writes a file, lets go of the view, and reads the file back. One that is not as it was written is deleted.</summary>
    public void Save(BackupName name, IEnumerable<ReadOnlyMemory<byte>> content)
    {
        Place.Write(name, content.Select(piece =>
        {
            Step();
            return piece;
        }));
        Release();
        try
        {
            foreach (ReadOnlyMemory<byte> _ in Place.Read(name))
                Step();
        }
        catch (InvalidDataException damage)
        {
            Place.Delete(name.ToString());
            throw new IOException($"{name} was read back, and {damage.Message}.", damage);
        }
    }
}
