namespace RaftKv.Node.Transport;

/// <summary>A snapshot that is sent unchecked, because its receiver checks it.</summary>
internal interface IVerifiableSnapshot
{
    /// <summary>Checks the sender's state for damage. Called if the receiver got the whole snapshot but did not accept it.</summary>
    void Verify();
}
