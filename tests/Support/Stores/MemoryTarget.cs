using System.Collections.Concurrent;

namespace RaftKv.Tests.Support;

/// <summary>A target as an application would write it, which a test can make fail, hang or garble.</summary>
internal sealed class MemoryTarget : IBackupTarget
{
    private int _requests;

    public ConcurrentDictionary<string, byte[]> Files { get; } = new();

    /// <summary>Runs before a file is read from the store, with its name.</summary>
    public Func<string, Task> BeforeWrite { get; set; } = static _ => Task.CompletedTask;

    public bool Garbles { get; set; }

    public bool CanSeek { get; init; } = true;

    public int Requests => Volatile.Read(ref _requests);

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
        Respond<Stream>(() => Files.TryGetValue(name, out byte[]? bytes) ? new Download(bytes, CanSeek) : throw new FileNotFoundException(name));

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken) => Respond<IReadOnlyList<string>>(() => [.. Files.Keys]);

    public Task DeleteAsync(string name, CancellationToken cancellationToken) => Respond(() => Files.TryRemove(name, out _));

    private Task<T> Respond<T>(Func<T> serve)
    {
        Interlocked.Increment(ref _requests);
        return Task.FromResult(serve());
    }

    private sealed class Download(byte[] bytes, bool canSeek) : MemoryStream(bytes)
    {
        public override bool CanSeek => canSeek;
    }
}
