namespace RaftKv.Node.Driver.Inputs;

/// <summary>A request for a linearizable read. It succeeds once the local state includes every write acknowledged before it.</summary>
internal abstract class ReadInput : RequestInput
{
    /// <summary>Called once, on the driver's thread, when the local state machine has caught up. Must not call back into the driver.</summary>
    protected internal abstract void Succeed();
}
