namespace RaftKv.Node.Driver.Inputs;

/// <summary>The log durably records that its list of members is outdated.</summary>
internal sealed class ListOutdatedInput : NodeInput;
