namespace RaftKv.Node.Driver.Serving;

/// <summary>What a member does about damage that its state machine reports.</summary>
internal enum DamageResponse
{
    DistrustState,
    ServeUndamagedParts,
    Stop,
}
