using RaftKv.Node.Driver.Inputs;

namespace RaftKv.Node.Workers;

/// <summary>An input for a group. Without a group, messages go to the groups that they name, and other inputs go to every group.</summary>
internal readonly record struct LoopInput(GroupDriverRunner? Group, NodeInput Input);
