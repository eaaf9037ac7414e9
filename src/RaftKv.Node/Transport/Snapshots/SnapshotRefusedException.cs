namespace RaftKv.Node.Transport;

/// <summary>A snapshot cannot be sent now. The message is passed to the requesting member.</summary>
internal sealed class SnapshotRefusedException(string message) : Exception(message);
