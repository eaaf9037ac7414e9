namespace RaftKv.Tidy;

public sealed class SnippetTests
{
    [Long]
    [Fact]
    public void Every_program_that_a_document_shows_compiles()
    {
        (string Document, string Source)[] programs =
        [
            .. from document in Repository.Files("", ".md")
               from source in DocumentedProgram.FindAll(Repository.Read(document))
               select (document, source),
        ];

        Assert.NotEmpty(programs);
        Offenders.None(programs.SelectMany(
            program => new DocumentedProgram(program.Source).Compile(Stream.Null).Select(error => $"{program.Document}: {error}")));
    }
}
