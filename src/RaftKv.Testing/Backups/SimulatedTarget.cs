namespace RaftKv.Testing.Backups;

/// <summary>The files of a backup target. Restores read them directly, and members reach them through a <see cref="TargetConnection"/>.</summary>
internal sealed class SimulatedTarget : IBackupTarget
{
    public SortedDictionary<string, SavedFile> Files { get; } = new(StringComparer.Ordinal);

    /// <summary>Every file that was ever stored, in order.</summary>
    public List<SavedFile> Written { get; } = [];

    /// <summary>The fault for members' requests: <c>refuses</c>, <c>hangs</c>, <c>drops</c> (responses), <c>garbles</c>, or null.</summary>
    public string? Fault { get; set; }

    /// <summary>Whether a file was ever garbled, truncated or lost, so that a restore may be refused because of it.</summary>
    public bool IsDamaged { get; set; }

    /// <summary>Whether a member saved a state that the simulator had silently corrupted. The files then cannot be checked.</summary>
    public bool IsDistorted { get; set; }

    public bool CanSeek { get; set; } = true;

    public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken) => throw Changed();

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) => Task.FromResult(Open(name));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) => Task.FromResult<IReadOnlyList<string>>([.. Files.Keys]);

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => throw Changed();

    public Stream Open(string name) =>
        Files.TryGetValue(name, out SavedFile? file) ? new Download(file.Bytes, CanSeek) : throw new FileNotFoundException(name);

    public override string ToString() => "the target";

    private static World.SimulationException Changed() => new("A restore changes its target.");

    private sealed class Download(byte[] bytes, bool canSeek) : MemoryStream(bytes, writable: false)
    {
        public override bool CanSeek => canSeek;
    }
}
