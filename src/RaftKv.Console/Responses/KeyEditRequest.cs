namespace RaftKv.WebConsole.Responses;

/// <summary>A request to put or delete a key, provided that it is unchanged since it was read.</summary>
internal sealed class KeyEditRequest
{
    /// <summary>The key's bytes in base64url.</summary>
    public required string Key { get; init; }

    /// <summary>The new value, or null to delete the key.</summary>
    public string? Text { get; init; }

    /// <summary>Whether the key is deleted. The audit trail needs it, because it never records <see cref="Text"/>.</summary>
    public bool Deletes => Text is null;

    /// <summary>The key's mod revision when it was read, or 0 for a new key.</summary>
    public required long Revision { get; init; }
}
