namespace RaftKv.Testing.Logs;

/// <summary>A log store failed a case of <see cref="LogStoreConformance"/>.</summary>
public sealed class LogStoreFaultException(string message, Exception? inner) : Exception(message, inner);
