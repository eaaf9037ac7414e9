namespace RaftKv.Node.Transport;

/// <summary>A snapshot that is sent unchecked, because its receiver checks it.</summary>
internal interface IVerifiableSnapshot
{
    /// <summary>Looks for damage in the sender's state. It is called if the receiver has not accepted a complete copy.</summary>
    void Verify();
}
