namespace RaftKv.Testing.Network;

/// <summary>A transport failed a case of <see cref="TransportConformance"/>.</summary>
public sealed class TransportFaultException(string message, Exception? inner = null) : Exception(message, inner);
