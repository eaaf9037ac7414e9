using RaftKv.Backups;
using RaftKv.Node;
using RaftKv.Raft;
using RaftKv.Testing.World;

namespace RaftKv.Testing.Backups;

/// <summary>
/// The target as one process sees it. Requests take virtual time and ignore cancellation, and a request that was sent takes effect even if the
/// process has died or lost its leadership since.
/// </summary>
internal sealed class SimulatedBackupConnection(SimulatedBackupEnvironment environment, SimulatedNode node, SplittableRandom random) : IBackupTarget
{
    private const long HangMicrosMax = 3_000_000;

    private readonly IRaftNode _process = node.Requests!;

    private SimulatedBackupTarget Target => environment.Target;

    private IEnumerable<string> OmittedNames => Target.ActiveFaultName == "omits"
        ? Target.AllWrittenFiles.Where(static file => file.Name is { IsFullBackup: true }).SkipLast(1).Select(static file => file.Name!.ToString())
        : [];

    public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        Target.HasBackupOfCorruptState |= !environment.IsNodeStateTrusted(node);
        SimulatedBackupFile file = new()
        {
            Name = BackupFileName.Parse(name),
            Ledger = environment.Ledger,
            WriterAppliedIndex = node.Machine!.Applied.Index.Value,
            UploadStartTime = environment.TrueWallTime,
            WasWriterClockCorrect = environment.IsClockCorrect(node),
            Writer = (_process, _process.Status.Raft.Term.Value),
        };
        return UploadAsync(name, content, file);
    }

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) => SimulateRequestAsync(() => Target.Open(name));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        bool isHidden = Target.HidesNextListing;
        Target.HidesNextListing = false;
        return SimulateRequestAsync<IReadOnlyList<string>>(() => isHidden ? [] : [.. Target.Files.Keys.Except(OmittedNames)]);
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        SimulatedBackupFile? file = Target.Files.GetValueOrDefault(name);
        file?.WasDeletionAttempted = true;
        return SimulateRequestAsync(() =>
        {
            if (Target.ActiveFaultName == "locks" || file?.IsUndeletable == true)
                throw new IOException("The file is locked.");
            environment.Cluster.TraceEvent(node.Id, $"deletes {name}");
            if (Target.Files.Remove(name, out SimulatedBackupFile? deletedFile))
                deletedFile.DeletedAt = environment.TrueWallTime;
            return true;
        });
    }

    public override string ToString() => Target.ToString();

    // Delay before reading, so that the store keeps changing while its view is open.
    private async Task UploadAsync(string name, Stream content, SimulatedBackupFile file)
    {
        await Task.Delay(TimeSpan.FromMilliseconds(1 + random.Next(10)), _process.Time).InPlace();
        if (Target.ActiveFaultName == "interrupts" && file.Name is { IsFullBackup: true })
            throw new IOException("The upload was interrupted.");
        using MemoryStream bytes = new();
        await content.CopyToAsync(bytes).InPlace();
        file.Bytes = bytes.ToArray();
        if (Target.ActiveFaultName == "garbles")
        {
            file.Bytes[random.Next(file.Bytes.Length)] ^= 1;
            Target.WasAnyFileDamaged = file.IsGarbled = true;
        }
        await SimulateRequestAsync(() =>
        {
            environment.Cluster.TraceEvent(node.Id, $"saves {name}");
            Target.AllWrittenFiles.Add(file);
            environment.Cluster.FeatureExercised?.Invoke(ExercisedFeature.Backup);
            return Target.Files[name] = file;
        }).InPlace();
    }

    private async Task<T> SimulateRequestAsync<T>(Func<T> handleRequest)
    {
        string? fault = Target.ActiveFaultName == "throttles" && random.Chance(0.5) ? "refuses" : Target.ActiveFaultName;
        TaskCompletionSource<T> pendingResponse = new();
        environment.Cluster.Events.ScheduleAfter(1 + random.Next(fault == "hangs" ? HangMicrosMax : Target.LatencyMicrosMax), () =>
        {
            try
            {
                T result = fault == "refuses" ? throw new IOException("The target refuses the request.") : handleRequest();
                pendingResponse.SetResult(fault == "drops" ? throw new IOException("The target's response was lost.") : result);
            }
            catch (Exception failure) when (failure is IOException or InvalidDataException)
            {
                pendingResponse.SetException(failure);
            }
        });
        await Task.WhenAny(pendingResponse.Task).InPlace();
        // Wait on the process's own clock, which delays the response during a pause, and drops it after a crash.
        await Task.Delay(TimeSpan.FromMilliseconds(1), _process.Time).InPlace();
        return await pendingResponse.Task.InPlace();
    }
}
