using System.Collections.Concurrent;

namespace RaftKv.Tests.Backups;

/// <summary>A target as an application would write it, which a test can make fail, hang or garble.</summary>
internal sealed class MemoryTarget : IBackupTarget
{
    public ConcurrentDictionary<string, byte[]> Files { get; } = new();

    /// <summary>Runs before a file is read from the store, with its name.</summary>
    public Func<string, Task> BeforeWrite { get; set; } = static _ => Task.CompletedTask;

    public bool Garbles { get; set; }

    public async Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        await BeforeWrite(name);
        using MemoryStream copy = new();
        await content.CopyToAsync(copy, cancellationToken);
        byte[] bytes = copy.ToArray();
        if (Garbles)
            bytes[^10] ^= 1;
        Files[name] = bytes;
    }

    public Task<Stream> OpenAsync(string name, CancellationToken cancellationToken) =>
        Task.FromResult<Stream>(Files.TryGetValue(name, out byte[]? bytes) ? new MemoryStream(bytes) : throw new FileNotFoundException(name));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) => Task.FromResult<IReadOnlyList<string>>([.. Files.Keys]);

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => Task.FromResult(Files.TryRemove(name, out _));
}
