//! Recognises the names of people by their given names.

use std::collections::HashSet;
use std::sync::LazyLock;

use unicode_normalization::UnicodeNormalization as _;
use unicode_normalization::char::is_combining_mark;

/// Given names that are frequent in Europe, the Americas, Turkey, the Arab countries and India, without accents. Names that
/// are also ordinary words, places or brands are left out.
const GIVEN_NAMES: &str = "
    aaron abdullah abigail adam adina adrian adriana agata agnes agneta agnieszka ahmad ahmed ahmet aicha ainhoa aino
    aisha akiko alain alan albert alberto aldo alejandra alejandro aleksandar aleksander aleksandra aleksey aleksi
    alena alessandra alessandro alessia alessio alex alexander alexandra alexandre alexandru alexei alfonso alfred
    alice alicia alicja alina aline alvaro alzbeta amanda amelia amelie amina amit ana anastasia anatoly anders andras
    andre andrea andreas andreea andrei andrej andres andrew andrija andris andrzej aneta anette angela angelika
    angelo anica aniello anil anita anja anke ankica ann anna anne annegret anneke anneli annemarie annette annie
    annika anouk ante antje antoine anton antonella antonia antonio aoife arjun arnaud arne aron arthur arturo ashley
    astrid athanasios attila audrey aurelie axel ayesha aylin ayse balazs barbara bartosz beata beate beatrice beatriz
    bela bence benedikt benjamin benoit bernard bernd bernhard bertrand bettina bianca bilal birgit birgitta biserka
    bjorn blanka bogdan bohumil boris bozena brandon branka branko brenda brian bridget brigitte bruce bruno bryan
    burak camila camille carina carla carles carlo carlos carmela carmen caroline carsten catalin catarina caterina
    catherine cecile cecilia cedric celine chantal charles chiara chloe christa christel christelle christian
    christiane christina christine christoph christophe christopher christos ciaran cindy claire clara claude claudia
    claudio claus clemens colette concepcion constantin consuelo corinna corinne cornelia cornelis cosmin cristian
    cristiano cristina csaba cynthia czeslaw dagmar damian damien damir daniel daniela daniele danielle danuta dariusz
    david davide deborah deepa deepak dejan delphine denis denise dennis dermot despina detlef diane diego dieter
    dietmar dimitar dimitra dimitri dimitris dirk dmitri dmitry dolores dominik dominique donald donna dora doris
    dorota dorothea dorothee douglas dragan duarte dubravka dumitru eberhard ebru ecaterina edeltraud edith edouard
    eduardo edward edyta eero eeva eileen ekaterina elena eleni eleonora elias elif elisa elisabeth elisabetta elise
    elizabeth elke elsa elzbieta emeline emilia emilie emilio emily emine emma emmanuel emre encarna encarnacion eniko
    enrico enrique enzo eric erica erich erik erika erkki ernst erwin erzsebet esra esther etienne eugene eugenia
    eusebio eva evangelia evelyn evelyne ewa ewelina ezgi fabian fabienne fabio fabrice fatih fatima fatma federica
    federico felipe felix ferdinand ferenc ferhat fernanda fernando filip filippo finn fiona florian franca francesca
    francesco francisca francisco franck francois francoise frantisek franz franziska frauke fred frederic frederik
    frederique friedrich fritz gabor gabriel gabriela gabriele gabriella gabrielle gareth genevieve geoffrey georg
    george georges georgeta georgi georgios gerald gerard gerd gerda gergely gerhard gerrit gertrud geza gheorghe
    gianluca gilles giorgio giorgos giovanna giovanni gisela giulia giulio giuseppe giuseppina goncalo gonzalo goran
    gordana gottfried grazyna gregor gregory greta grzegorz gudrun guenter guenther guido guilherme guillaume
    guillermo gulsen gunnar gunter gunther gustav haakon hakan hakon halina hamza hana hanna hannah hanne hannele
    hannelore hannu hans harald harri hasan hassan hatice hedwig heidi heike heikki heiko heiner heinrich heinz helen
    helena helene helga helmut hendrik henk henri henrik henry henryk herbert hermann herve hilde hildegard hiroshi
    holger horst hrvoje hubert hugo hulya huseyin hussein ibrahim ignacio igor ilaria ilona ilse ilze imran inaki ines
    inese inga inge ingeborg inger ingo ingrid inmaculada ioannis ionut irena irene irina irmgard isabel isabella
    isabelle isidro ismail istvan ivan ivana ivanka ivica ivo iwona izabela jacek jacob jacqueline jacques jadranka
    jadwiga jaime jakob jakov jakub james jana jane janet janina janine janis janos jari jaroslav jaroslaw jason
    javier jean jeanette jeanne jeffrey jelena jennifer jens jeremy jerome jerzy jesper jessica jesus jiri jitka
    joachim joana joanna joao joaquin jochen joel joelle joerg johan johann johanna johannes john jolanta jonas
    jonathan jorg jorge jorgen jose josef josefa joseph josephine joshua josip jozef juan judith juergen juha juhani
    jukka jules julia julian juliana julie julien juliette julio jurate jurgen justin justyna jutta kaarina kadir
    kamila karen karin karl karolina karsten katarina katarzyna katerina katharina katherine kathleen kathrin kathryn
    katica katja katrin kavita kazimierz keiko keith kemal kenji kenneth kerstin kevin khadija khaled khalid kimberly
    kirsi kirsten kjell klaus konrad konstantin kresimir kristian kristiina kristina krisztian krisztina krystyna
    krzysztof kurt lars lasse laszlo laura lauren laurence laurent lea leena leif leila lena lenka leo leon leonardo
    leonie leszek leticia liam lidia liisa linda linnea lisa livia ljiljana lorenz lorenzo lothar lotte louis louise
    lubomir luc luca lucas lucia luciano lucie lucien ludmila ludwig luigi luis luisa luiz lukas lukasz lurdes lutz
    lydia maciej magali magdalena mahmoud maike maite maja malgorzata manfred manon manuel manuela mara marc marcel
    marcela marcello marcin marco marcos mareike marek margaret margareta margarete margarida margarita margit margot
    marguerite maria mariana marianne marie marieke marija marijana mario marion marius mariusz marja marjan marjatta
    marketa markku marko markus marlene marta martha martin martina martine martins marzena massimo matej mateo
    mateusz mathias mathieu mathilde matteo matthew matthias matti maurice mauricio maurizio maxime maximilian
    mechthild megan mehdi mehmet melanie melissa meryem mette michael michaela michal michel michele michelle miguel
    mihaela mihai mikael mikel mikko milan milena miloslav minh miriam mirjana miroslav miroslava miroslaw mladen
    mohamed mohammad mohammed monica monika monique montserrat moritz morten muhammad murat mustafa nadia nadine nadja
    nancy naoko natalia natalie natalya natascha nathalie nathan neha nenad nguyen niamh nicholas nicola nicolae
    nicolas nicole niels nikolai nikolaos nikolina nikos nils nina noah noemie nora norbert nuria odile oksana olaf
    olafur ole oleg olena olga oliver olivier omar omer ondrej oskar osman otto ozgur padraig paivi pamela panagiotis
    paola paolo pascal pasquale patricia patricio patrick patrizia patrycja paul paula pauline paulo pavel pawel pedro
    pekka per petar peter petr petra petros philip philipp philippe pierre pietro pilar piotr pirkko plamen pooja
    priya rachel radek radoslaw rafael rafal ragnhild rahul raimund rainer raj rajesh ralf ralph ramesh ramon raphael
    raquel raul ravi razvan rebecca reiner reinhard reinhold reka remi renata renate rene ricardo riccardo richard
    riitta rita robert roberta roberto robin rocio roderick rodrigo roger rogerio roland rolf romain ronald rosario
    rosemarie roswitha ruben rudiger rudolf ruediger rui rumen ruth ruzica ryan ryszard sabine sabrina salma salvatore
    samantha samira samuel sandra sandrine sandro sanjay sanna sara sarah sascha satoshi sean sebastian sebastien
    selin seppo serge sergei sergey sergio serkan shannon sharon siegfried siegrid sigrid sigurd sigurdur silke
    silvana silvia silvio simon simona simone siobhan slavica slavko slawomir snezana sofie sonia sonja sophia sophie
    soren stanislav stanislaw stefan stefania stefanie stefano steffen stepan stephan stephane stephanie stephen
    steven stina stoyan sunita suresh susan susana susanna susanne suzanne sven svenja svetlana sylvia sylvie sylwia
    tadeusz takashi tamara tamas tania tanja tapio tarja tatiana tatjana teemu teresa thanh theo theodor theresa
    therese thierry thomas thorsten tiago tibor tihana tiina tilman timea timo timothy tobias todor tolga tomas tomasz
    tomislav tomoko torbjorn torsten tran tuula tyler udo ugur ulrich ulrike ursula urszula ute uwe valentin valentina
    valeria valerie vanessa vasco vasile vasilis vassilis vera verena veronica veronika veronique vesna vicente viktor
    ville vincent vincenzo viola viorica virginie vivien vladimir vojtech volkan volker vytautas waldemar walter
    waltraud wanda werner wieslaw wilfried wilhelm willem william wojciech wolfgang xavier yana yannick yasemin yasmin
    yiannis yolanda youssef yuki yulia yuri yves yvette yvonne zbigniew zdenek zdravko zeljka zeljko zeynep zofia
    zoltan zsolt zsuzsanna zuzana";

/// Family names that are frequent in Europe and the Americas, without accents.
const FAMILY_NAMES: &str = "
    adams aguilar ahmed albrecht allen almeida alonso alvarez alves andersen anderson andersson antunes araujo arnaud
    arnold arslan aslan axelsson aydin babic bakker balazs balogh baran barbier barbieri barbosa bauer baumann beck
    becker benes bennett berger bergmann bergstrom bernard bertrand bianchi bianco blaha blanchard blanco boehm boer
    bohm bondarenko bonnet boyer brandt braun broek brouwer brunet bruno busch caballero cabrera calvo campbell cano
    cardoso caron carrasco carter caruso carvalho castillo castro celik cerny cetin chen chevalier christensen
    christiansen ciobanu clark clement coelho colin collins colombo constantin conte conti cooper coppola correia
    cortes cunha davis dekker delgado demir denis diaz dietrich diez dijkstra dinu dogan dolezal dominguez dubois
    dudek dufour dumitru dumont dupont durand duval dvorak eder edwards egger engel eriksson esposito evans fabbri
    farkas faure feher fekete fernandes fernandez ferrara ferrari ferraro ferreira ferri fiala fischer fonseca fontana
    foster fournier frank franke friedrich fuchs fuentes gaillard gal gallego galli gallo garcia garnier garrido
    gauthier gautier gentile georgiou gerard gheorghe gibson gil gimenez giordano girard giraud gomes gomez goncalves
    gonzalez graaf grasso greco gruber guerin guerrero gunther gupta gustafsson gutierrez haas hahn hajek hall
    hamalainen hansen harris harrison hartmann heikkila heikkinen heinonen hendriks henry hernandez herrera herrero
    herrmann hidalgo hoekstra hoffmann hofmann horak horvat horvath huber hughes ibanez iglesias ionescu ivanov
    ivanova ivanovic jablonski jackson jacobs jaeger jager jansen jarvinen jelinek jenkins jensen jimenez johansen
    johansson johnson joly jones jong jorgensen jovanovic juhasz juric kaczmarek kaiser kaminski karlsson kaya keller
    kelly khan kilic kiss knezevic knudsen koc koch koehler koenig kohler kok kolar konig korhonen koskinen kovacevic
    kovacs kovalenko kowalczyk kozlowski kramer kraus krause krawczyk krejci kristensen krol krueger kruger kucera
    kuehn kuhn kumar kurt kuznetsov laine lakatos lambert larsen larsson laurent lefebvre lefevre legrand lehmann
    lehtonen lemaire leone leroux leroy lewis lindberg linden lindgren lindstrom lombardi lombardo longo lopes lopez
    lorenz lorenzo lozano lucas ludwig lundberg lundgren machado madsen maier makela makinen mancini marchand
    marchetti marek mariani maric marin marini marino markovic marques marquez marshall martin martinelli martinez
    martini martins masson matei mathieu matos mayer mazur mcdonald medina meier meijer mendes mendez mercier messina
    meszaros meunier meyer michel miller mitchell moeller moldovan molina moller molnar monteiro montero moore morales
    moreau moreira moreno moretti morgan morin morris mortensen moser mueller mulder muller munoz munteanu murphy nagy
    nascimento navarro neagu nelson nemec nemeth neumann neves nguyen nicolas nielsen niemi nieminen nieto nikolic
    nilsson novak nowak nunes nunez nyberg o'brien o'neill olah oliveira olsen olsson ortega ortiz ostrowski otto
    owens ozdemir ozkan ozturk papadopoulos papp parisi parker pascual patel patterson pawlak pedersen pena pereira
    perez perrin persson peters petersen petrov petrovic pfeiffer phillips pichler pinto pires pohl pokorny pop popa
    popescu popov poulsen prieto prochazka racz radu ramirez ramos rasmussen reed reis renard ribeiro ricci richardson
    richter rinaldi rizzo roberts robin robinson rocha rodrigues rodriguez rogers romano romero ross rossi roth
    rousseau roussel roux roy rubio ruiz russo rusu ruzicka saarinen sahin salminen sanchez sanders santoro santos
    sanz sauer schaefer schafer schmid schmidt schmitt schneider scholz schreiber schroder schroeder schubert schulte
    schulz schulze schumacher schuster schwarz scott sedlacek seidel serra serrano sharma shevchenko sikora silva
    simmons simoes simon simsek singh smirnov smit smith smits soares sorensen sousa souza stan steiner stepien
    stewart stoica suarez svensson svoboda szabo szewczyk szilagyi szucs takacs taylor teixeira thomas thompson
    thomsen torok torres toth tran turner urban valentini vanek varga vazquez veen vermeulen vesely vidal vieira
    vincent virtanen visser vitale vlachos vogel vogt voigt vries vukovic wagner walczak walker wallner walter wang
    watson weber weiss werner wieczorek willems williams wilson winkler wojcik wolf wozniak wright wrobel yildirim
    yildiz yilmaz zajac zeman zhang ziegler zimmermann";

/// Ends of family names in languages that build them so: Slavic, Nordic, Romanian, Greek, Turkish, Spanish and Armenian ones.
const FAMILY_ENDS: &[&str] = &[
    "ova", "eva", "ovic", "evic", "ic", "ski", "ska", "cki", "cka", "wicz", "czyk", "enko", "sson",
    "sdottir", "sen", "nen", "escu", "eanu", "opoulos", "idis", "akis", "oglu", "ndez", "guez",
    "yan",
];

/// Words in front of a person's name.
const TITLES: &str = "mr mrs miss mister dr prof herr frau monsieur madame mme mlle senor senora srta sra signor \
    signora sig pani dhr mevr fru";

/// Words that stand in the names of firms and places, not of people.
const NO_PERSON: &str = "ag airport and aston bank bay beach branch bv cafe catholic center centre church city club co \
    company corp county east fort foundation friuli-venezia gmbh group hotel inc island kg lake limited llc lockheed ltd market new north o \
    orthodox oy park platz plc port prince puerto region restaurant sa saint sainte san sankt santa santo sao sarl shop sl south spa sport \
    srl st store strasse street und university villa west y zoo";

static GIVEN: LazyLock<HashSet<&str>> = LazyLock::new(|| GIVEN_NAMES.split_whitespace().collect());

static FAMILY: LazyLock<HashSet<&str>> =
    LazyLock::new(|| FAMILY_NAMES.split_whitespace().collect());

/// Returns a word in lower case and without accents.
pub(super) fn unaccented(word: &str) -> String {
    let plain = |c: char| match c {
        'ø' => 'o',
        'ł' => 'l',
        'đ' => 'd',
        'ı' => 'i',
        c => c,
    };
    let lower = word.to_lowercase().replace('ß', "ss");
    lower.nfd().filter(|c| !is_combining_mark(*c)).map(plain).collect()
}

/// The words of a text, if it has two to five and all are of letters, as those of a person's name are.
pub(super) fn words_of_name(text: &str) -> Option<Vec<String>> {
    let is_part = |c: char| c.is_alphabetic() || matches!(c, '-' | '\'' | '’' | '.');
    let words: Vec<&str> = text.split([' ', ',']).filter(|word| !word.is_empty()).collect();
    let fits = (2..=5).contains(&words.len())
        && words
            .iter()
            .all(|word| word.chars().all(is_part) && word.starts_with(char::is_alphabetic));
    fits.then(|| words.into_iter().map(|word| unaccented(word.trim_end_matches('.'))).collect())
}

/// Whether a word is a frequent given name, or two with a dash between them.
pub(super) fn is_given_name(word: &str) -> bool {
    word.split('-').next().is_some_and(|word| GIVEN.contains(word))
}

/// Whether a text is the name of a person: a given name or a title, and another word.
pub(super) fn is_name(text: &str) -> bool {
    let Some(words) = words_of_name(text) else { return false };
    let is_among = |list: &str, word: &String| list.split_whitespace().any(|known| known == word);
    if words.iter().any(|word| is_among(NO_PERSON, word)) {
        return false;
    }
    let is_titled = words.first().is_some_and(|word| is_among(TITLES, word));
    // The family name may come first.
    let ends = [words.first(), words.last()];
    let is_given = ends.into_iter().flatten().any(|word| is_given_name(word));
    let is_long = words.iter().any(|word| word.chars().count() > 2 && !is_given_name(word));
    is_titled || is_given && (is_long || words.len() == 2)
}

/// Whether a text is one word, and a frequent given or family name or built like one. So are few words of other lists, such as
/// cities: one text tells little, and a column of them much.
pub(super) fn is_single_name(text: &str) -> bool {
    let is_word = text.chars().all(|c| c.is_alphabetic() || matches!(c, '-' | '\'' | '’'));
    if !is_word || !text.starts_with(char::is_uppercase) || text.chars().count() < 3 {
        return false;
    }
    let word = unaccented(text);
    let word = word.split('-').next().unwrap_or_default();
    is_given_name(word)
        || FAMILY.contains(word)
        || word.len() > 4 && FAMILY_ENDS.iter().any(|end| word.ends_with(end))
}
