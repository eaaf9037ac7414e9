namespace RaftKv.WebConsole.Answers;

/// <summary>A request to put or delete a key, provided that it is unchanged since it was read.</summary>
internal sealed class KeyChange
{
    /// <summary>The key's bytes in base64url.</summary>
    public required string Key { get; init; }

    /// <summary>The new value, or null to delete the key.</summary>
    public string? Text { get; init; }

    /// <summary>The key's mod revision when it was read, or 0 for a new key.</summary>
    public required long Revision { get; init; }
}
