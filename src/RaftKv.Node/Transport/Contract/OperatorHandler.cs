namespace RaftKv.Node.Transport;

/// <summary>Serves an authenticated operator, on a thread that may block. The connection is closed when the handler returns.</summary>
/// <param name="connection">Carries the operator's requests and the responses.</param>
/// <param name="stopping">Cancelled when the member stops, which waits for the handler.</param>
internal delegate void OperatorHandler(IOperatorConnection connection, CancellationToken stopping);
