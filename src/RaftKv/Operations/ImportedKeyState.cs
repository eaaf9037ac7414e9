namespace RaftKv.Operations;

/// <summary>What a store had under the key of an imported entry. The numbers are sent to the tool.</summary>
[Flags]
internal enum ImportedKeyState
{
    /// <summary>The key did not exist.</summary>
    None = 0,

    Equal = 1,

    Different = 2,

    /// <summary>The stored key has a lease or a time to live, which an import keeps.</summary>
    Expiring = 4,
}
