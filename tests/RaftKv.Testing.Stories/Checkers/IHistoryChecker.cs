using RaftKv.Testing.Histories;

namespace RaftKv.Testing.Checkers;

/// <summary>One property that every history of a correct store has.</summary>
internal interface IHistoryChecker
{
    /// <summary>The property, as a clause: "no acknowledged write is lost".</summary>
    string Property { get; }

    /// <summary>Returns one message for each violation of the property.</summary>
    IReadOnlyList<string> Check(History history);
}
