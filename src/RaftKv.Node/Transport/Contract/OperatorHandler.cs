using System.ComponentModel;

namespace RaftKv.Node.Transport;

/// <summary>Serves an operator who was let in, on a thread that may wait. The connection is closed when it returns.</summary>
/// <param name="connection">Brings his requests and takes the responses.</param>
/// <param name="stopping">Cancelled when the member stops, which waits for the handler.</param>
[EditorBrowsable(EditorBrowsableState.Never)]
public delegate void OperatorHandler(IOperatorConnection connection, CancellationToken stopping);
