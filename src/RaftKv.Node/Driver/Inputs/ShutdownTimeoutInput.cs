namespace RaftKv.Node.Driver.Inputs;

/// <summary>The host has run out of time for its shutdown, so the member no longer waits for others to drain.</summary>
internal sealed class ShutdownTimeoutInput : NodeInput;
