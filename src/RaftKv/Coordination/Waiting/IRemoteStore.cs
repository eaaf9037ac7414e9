namespace RaftKv.Coordination;

/// <summary>The network client. Coordination over it uses the client's clock, and the scheduler behind that clock.</summary>
internal interface IRemoteStore
{
    TimeProvider Time { get; }
}
