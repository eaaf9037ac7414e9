using System.Globalization;
using RaftKv.Node.Persistence;
using RaftKv.Raft;
using RaftKv.Storage;
using RaftKv.Storage.Disk;

namespace RaftKv.Node.Workers;

/// <summary>Erases one group's old entries from the log, on the log's thread.</summary>
/// <remarks>An empty file in the data directory records the last finished erasure. After a crash, an unfinished one starts again.</remarks>
internal sealed class LogEraser(
    HostRuntime host, GroupId group, GroupLogSink sink, EntryStore store, StateMachineRunner stateMachineRunner, bool ownsHost)
    : ILogEraser
{
    // A witness applies no commands, so it takes part in none of the store's erasures, whose numbers are revisions.
    private const long WitnessErasureId = 0;

    private readonly string _markerFilePrefix = Start.StateFileLocator.ErasureMarkerPrefix(group);
    private long _currentErasureId;
    private LogIndex _lastIndexToErase;
    private long _releaseThroughIndex;

    /// <summary>The entry up to which the log is released, even if other members still need it.</summary>
    public LogIndex ReleaseThroughIndex
    {
        get => new(Volatile.Read(ref _releaseThroughIndex));
        set => Volatile.Write(ref _releaseThroughIndex, value.Value);
    }

    public bool IsWitnessErased { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <inheritdoc cref="IHostedGroup.HasLogEntriesToErase"/>
    /// <remarks>Read on the log's thread.</remarks>
    public bool HasLogEntriesToErase => store.Base.Index < _lastIndexToErase;

    public string? UnerasableDataDescription => !host.Log.CanErase
        ? "the custom log store, which does not implement IErasableLogStore"
        : KeepsDamagedLog ? "the log files that end with .damaged; delete them when all groups of the host have been readmitted" : null;

    // A group that has not run since the log was set aside learns from those files that it may have lost its votes.
    private bool KeepsDamagedLog => !ownsHost && LogDamageRecorder.WasPreviousLogQuarantined(host.Log);

    public Task<bool> HasErasedAsync(long erasureId) => RunOnLogThreadAsync(() => host.RootDirectory.Exists(MarkerFileName(erasureId)));

    // Begins only once, because each attempt would add a segment that is not released until the erasure succeeds.
    public Task BeginErasureAsync(long erasureId) => RunOnLogThreadAsync(() =>
    {
        if (_currentErasureId != erasureId)
            host.Log.BeginErasure();
        _lastIndexToErase = store.LastIndex;
        return _currentErasureId = erasureId;
    });

    public Task ReleaseEntriesAsync(LogIndex through)
    {
        ReleaseThroughIndex = through;
        return stateMachineRunner.CheckpointAsync();
    }

    public Task<IReadOnlyList<string>?> TryFinishErasureAsync(long erasureId) => RunOnLogThreadAsync(() => TryFinishErasure(erasureId));

    /// <summary>Whether a witness has erased its data, and has stored none since. Call it before the group starts.</summary>
    public bool HasWitnessMarker() => host.RootDirectory.Exists(MarkerFileName(WitnessErasureId));

    /// <summary>Deletes the marker before any later write to the log. A failure stops the member, because the marker would be false.</summary>
    public void DeleteWitnessMarker() =>
        host.LogWriteWorker.EnqueueMarker(() => host.RootDirectory.DeleteMatchingDurably(name => name == MarkerFileName(WitnessErasureId)));

    /// <summary>As <see cref="BeginErasureAsync"/>, but each call begins again, because more data may have arrived.</summary>
    public Task BeginWitnessErasureAsync() => RunOnLogThreadAsync(() =>
    {
        host.Log.BeginErasure();
        return _lastIndexToErase = store.LastIndex;
    });

    /// <summary>As <see cref="TryFinishErasureAsync"/>. A log that has never had data needs only the marker.</summary>
    public Task<bool> TryFinishWitnessErasureAsync(bool isLogUnused) => RunOnLogThreadAsync(() =>
    {
        if (isLogUnused)
            WriteMarker(WitnessErasureId);
        return isLogUnused || TryFinishErasure(WitnessErasureId) is not null;
    });

    private IReadOnlyList<string>? TryFinishErasure(long erasureId)
    {
        if (store.Base.Index < ReleaseThroughIndex || !host.Log.TryFinishErasure())
            return null;
        IReadOnlyList<string> deletedDamagedFiles = KeepsDamagedLog ? [] : host.Log.DeleteDamagedSegments();
        WriteMarker(erasureId);
        return deletedDamagedFiles;
    }

    private void WriteMarker(long erasureId)
    {
        string markerFile = MarkerFileName(erasureId);
        AtomicFileWriter.CreateTemporary(host.RootDirectory, markerFile).Dispose();
        host.RootDirectory.DeleteMatchingDurably(name => name != markerFile && name.StartsWith(_markerFilePrefix, StringComparison.Ordinal));
    }

    private string MarkerFileName(long erasureId) => _markerFilePrefix + erasureId.ToString(CultureInfo.InvariantCulture);

    // A full disk or a busy file leaves the log intact, and fails only the erasure. Any other exception stops the member.
    private Task<T> RunOnLogThreadAsync<T>(Func<T> work)
    {
        TaskCompletionSource<T> completion = new();
        host.LogWriteWorker.Enqueue(sink, () =>
        {
            try
            {
                completion.SetResult(work());
            }
            catch (StorageException failure) when (failure is StorageFullException or StorageIoException)
            {
                completion.SetException(failure);
            }
        });
        return completion.Task;
    }
}
