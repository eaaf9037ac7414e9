using RaftKv.Raft.Messages;

namespace RaftKv.Raft.Tests.Harness;

/// <summary>A copy of a message with one field set to an extreme.</summary>
/// <param name="Field">The field's name.</param>
/// <param name="Value">The field's new value.</param>
/// <param name="Copy">The copy.</param>
internal sealed record Damage(string Field, string Value, Message Copy);
