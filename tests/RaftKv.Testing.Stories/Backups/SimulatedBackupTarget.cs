using RaftKv.Raft;

namespace RaftKv.Testing.Backups;

/// <summary>
/// The files of a backup target. Restores read them directly, and members reach them through a <see cref="SimulatedBackupConnection"/>.
/// </summary>
/// <param name="random">Chooses which requests of a restore are throttled, and which downloads break.</param>
internal sealed class SimulatedBackupTarget(SplittableRandom random) : IBackupTarget
{
    public SortedDictionary<string, SimulatedBackupFile> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>Every file that was ever stored, in order.</summary>
    public List<SimulatedBackupFile> AllWrittenFiles { get; } = [];

    /// <summary>
    /// The fault for members' requests, or null: <c>refuses</c>, <c>throttles</c> (refuses half), <c>hangs</c>, <c>drops</c> (responses),
    /// <c>garbles</c>, <c>locks</c> (refuses deletions), <c>interrupts</c> (refuses full backups), or <c>omits</c> (lists no full backup but the
    /// newest).
    /// </summary>
    public string? ActiveFaultName { get; set; }

    /// <summary>Whether the next listing by a member is empty, as that of a mount point is before its share is mounted.</summary>
    public bool HidesNextListing { get; set; }

    /// <summary>Whether a file was ever garbled, truncated, archived or lost, so that a restore may be refused because of it.</summary>
    public bool WasAnyFileDamaged { get; set; }

    /// <summary>Whether a member saved a state that the simulator had silently corrupted. The files then cannot be checked.</summary>
    public bool HasBackupOfCorruptState { get; set; }

    /// <summary>The longest time that a request takes without a fault.</summary>
    public long LatencyMicrosMax { get; set; } = 20_000;

    public bool AreDownloadsSeekable { get; set; } = true;

    public SimulatedBackupEncryptionKeys EncryptionKeys { get; init; } = new(null);

    public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken) => throw UnexpectedWriteError();

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) => Task.FromResult(Open(name, MaybeThrottle));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        MaybeThrottle();
        return Task.FromResult<IReadOnlyList<string>>([.. Files.Keys]);
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => throw UnexpectedWriteError();

    /// <param name="name">The file's name.</param>
    /// <param name="injectFault">Runs before the file is opened and before each read, and may throw.</param>
    public Stream Open(string name, Action? injectFault = null)
    {
        injectFault?.Invoke();
        SimulatedBackupFile file = Files.GetValueOrDefault(name) ?? throw new FileNotFoundException(name);
        return file.IsArchived ? throw new InvalidDataException("it is archived") : new DownloadStream(file.Bytes, AreDownloadsSeekable, injectFault);
    }

    public void Archive(SimulatedBackupFile file) => WasAnyFileDamaged = file.IsArchived = true;

    public override string ToString() => "the target";

    private static World.SimulationException UnexpectedWriteError() => new("A restore tried to modify the backup target, which it must only read.");

    private void MaybeThrottle()
    {
        if (random.Chance(0.1))
            throw new IOException("The simulated backup target is throttling the restore's requests.");
    }

    private sealed class DownloadStream(byte[] bytes, bool canSeek, Action? injectFault) : MemoryStream(bytes, writable: false)
    {
        public override bool CanSeek => canSeek;

        // Return at most a third of the file, so that even a small one can break in the middle.
        public override int Read(byte[] buffer, int offset, int count)
        {
            injectFault?.Invoke();
            return base.Read(buffer, offset, Math.Min(count, 1 + ((int)Length / 3)));
        }
    }
}
