namespace RaftKv.Node.Driver;

/// <summary>What a member does about damage that its state machine reports.</summary>
internal enum DamageResponse
{
    DistrustState,
    ServeUndamagedParts,
    Stop,
}
