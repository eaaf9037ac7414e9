namespace RaftKv.Tests.Backups;

/// <summary>Wraps a target, and calls hooks that may throw or block.</summary>
internal sealed class UnreliableTarget(IBackupTarget inner) : IBackupTarget
{
    /// <summary>Runs before each request, with "open", "list", "write" or "delete", and the file's name.</summary>
    public Action<string, string> BeforeRequest { get; set; } = static (_, _) => { };

    /// <summary>Runs before each read, with the file's name and the stream's position.</summary>
    public Action<string, long> BeforeRead { get; set; } = static (_, _) => { };

    /// <summary>Whether the next listing is empty.</summary>
    public bool HidesNextListing { get; set; }

    public Task WriteAsync(string name, Stream content, CancellationToken cancellationToken)
    {
        BeforeRequest("write", name);
        return inner.WriteAsync(name, content, cancellationToken);
    }

    public async Task<Stream> OpenAsync(string name, CancellationToken cancellationToken)
    {
        BeforeRequest("open", name);
        await using Stream file = await inner.OpenAsync(name, cancellationToken);
        using MemoryStream copy = new();
        await file.CopyToAsync(copy, cancellationToken);
        return new HookedStream(copy.ToArray(), file.CanSeek, position => BeforeRead(name, position));
    }

    public Task<IReadOnlyList<string>> ListAsync(CancellationToken cancellationToken)
    {
        BeforeRequest("list", "");
        bool isHidden = HidesNextListing;
        HidesNextListing = false;
        return isHidden ? Task.FromResult<IReadOnlyList<string>>([]) : inner.ListAsync(cancellationToken);
    }

    public Task DeleteAsync(string name, CancellationToken cancellationToken)
    {
        BeforeRequest("delete", name);
        return inner.DeleteAsync(name, cancellationToken);
    }

    private sealed class HookedStream(byte[] bytes, bool canSeek, Action<long> beforeRead) : MemoryStream(bytes)
    {
        public override bool CanSeek => canSeek;

        public override int Read(byte[] buffer, int offset, int count)
        {
            beforeRead(Position);
            return base.Read(buffer, offset, count);
        }
    }
}
