namespace RaftKv.EtcdFiles.Bolt;

/// <summary>Receives database entries.</summary>
internal interface IBoltEntrySink
{
    /// <summary>Adds an entry. Its bytes are copied.</summary>
    void Add(ReadOnlySpan<byte> key, ReadOnlySpan<byte> value);
}
